// Package accesslog turns logs into one sequence of calls in the order of time.
//
// A recordReader takes the wrappings off a line, and a format splits it into named fields. A source makes
// a call of them, and Log.Read merges the sources. Each line that is no header and not empty either becomes
// a call or is counted with its reason. Memory grows with the callers, but not with the lines.
//
// A file's layout is its wrappings, its format, and the field for each role. Log.detect surveys the first
// lines in every format, and takes the layout that finds the most requests. A field gets a role by its name
// only if its values fit. A choice that could be wrong becomes one of Log.Warnings, with the option that
// settles it. A line that may repeat a request still counts, and no warning suggests a field for the caller.
// A new text format is a row of textFormats.
//
// The window for sorting is a number of calls rather than a time. That bounds its memory, lets a small
// export have any order, and keeps one stamp from the future from making all later lines late.
package accesslog
