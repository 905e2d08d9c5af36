// Package cli describes a command of cellserver as data, and reads its arguments.
//
// A [Command] is the only place that names its options, so parsing, help, completion and the manual
// cannot disagree. A command writes to the streams of its [Call], and returns an error for main to print.
package cli
