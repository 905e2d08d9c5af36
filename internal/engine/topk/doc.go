// Package topk finds the keys that have had the most of something lately, in memory that does not grow with the number of keys.
//
// It is the Space-Saving algorithm (Metwally, Agrawal and El Abbadi, 2005) in sets, as in a processor's cache: a key's hash chooses a set of
// eight places. A key that has none there takes the place of the one with the least, and inherits its score as its own possible
// error. So what a key has had is at least its score less that error, and this is what [Sketch.All] returns: it never tells too much. A
// key that has had more than an eighth of all that went to its set is never missed.
//
// Scores fade: what is a [HalfLife] old counts half. They are kept as if they grew instead (forward decay), so nothing has to be gone
// through as time passes.
package topk
