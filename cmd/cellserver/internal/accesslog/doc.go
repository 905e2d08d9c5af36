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
//
// # Formats
//
// The formats are the common and combined logs, the defaults of Envoy, Istio, HAProxy, APISIX and AWS's load
// balancers, W3C logs, JSON lines and arrays, logfmt, CSV with a header, and the output of redis-cli MONITOR. The
// wrappings are gzip and the prefixes of Docker, Kubernetes, syslog and grep. Unnamed fields become extra1, extra2
// and so on. A time without a zone is in UTC.
//
// A replay fails if most lines are skipped, or if the skipped lines are both more than ten and more than 10% of
// the log. Lines that contain no request or no caller do not count for that.
//
// # Choices that get a warning
//
//   - With durations, the times are taken for the ends of the requests, unless the order of the lines shows otherwise.
//   - If requests come from private addresses, an unnamed field with a few different addresses is taken for
//     X-Forwarded-For. One that never changes is the server's own address, unless it is nginx's quoted extra1.
//   - A line without a method is a call, and so is one that repeats a request's ID, since it may be a retry.
package accesslog
