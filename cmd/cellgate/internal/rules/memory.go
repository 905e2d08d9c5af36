package rules

// Estimates of what each part takes in memory, besides its text.
const (
	yamlNodeBytes = 184
	nodeBytes     = 176 // with its place in an index
	ruleBytes     = 96
	bodyBytes     = 176
	limitBytes    = 176
	valueBytes    = 48 // of metadata
	mapBytes      = 336
)

// ReloadBytes estimates the memory that it takes to load the same files again while the Set is in
// use. Files are parsed one at a time, so several small ones take less than a large one. The YAML
// is freed while the new rules grow, so only a part of the two is there at once.
func (s *Set) ReloadBytes() int64 {
	return s.keptBytes + max(s.keptBytes, s.parseBytes) + min(s.keptBytes, s.parseBytes)/2
}
