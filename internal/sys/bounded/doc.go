// Package bounded reads files and streams that must not exceed a size.
//
// It reads hardly more than that size, so a device, an endless pipe or a log that was named by mistake
// is refused at once. It never returns a part of an input as if it were the whole.
package bounded
