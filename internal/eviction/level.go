package eviction

// A Level says how much of its limit a key had spent at its last charge or refusal. Tables keep it in
// two bits. Files and replicas get it too, so the numbers must not change.
type Level uint8

// The levels.
const (
	Unknown Level = iota // no decision has written the key; it is kept like Half
	Little               // under a tenth, or a single token
	Some                 // under half
	Half                 // half or more, or the key is a ban

	Levels = iota
)

// Short is added to a level to say that the key is of a limit of an hour or less. An engine that keeps long
// limits evicts no other key. Only such an engine tells of it, and it needs no bit for that in its tables:
// there, all other keys are Unknown.
const Short Level = Levels

// LevelOf returns the level of a limit with so many tokens remaining, from 0 to limit. It is written so
// that it compiles without a branch.
func LevelOf(limit, remaining int64) Level {
	used, level := limit-remaining, uint64(Little)
	if used > max(1, int64(uint64(limit-1)/10)) {
		level = uint64(Some)
	}
	if used >= remaining {
		level = uint64(Half)
	}
	return Level(level)
}

// Rank returns the level that the key is treated as. Lower ones are evicted first.
func (l Level) Rank() Level {
	if l == Unknown {
		return Half
	}
	return l
}
