// Package caller reads what identifies the sender of a request: its address, its host and the values
// of its headers. The library and cellgate make stored keys of the results, so the result for a usual
// spelling must not change.
package caller
