// Package describe puts names, rules and rankings into words for people, and reads what they type.
//
// The console and the commands of cellserver both use it, so that they agree, and a name that one of
// them prints can be pasted into the other. It sends no command itself.
package describe
