package passwords

import "slices"

// Retired returns the passwords that no file has any more, each as its user's name, a space and its hash.
// Any goroutine may call it, also on a nil Dir.
func (d *Dir) Retired() []string {
	if d == nil || d.retired.Load() == nil {
		return nil
	}
	return *d.retired.Load()
}

func (d *Dir) noteRetired() {
	var retired []string
	for c := range d.added {
		current := slices.Concat(spellings(d.files[c.user]), spellings(d.files[c.user+previous]))
		for _, spelling := range spellings(c.password) {
			if !slices.Contains(current, spelling) {
				retired = append(retired, c.user+" "+hashOf(spelling))
			}
		}
	}
	slices.Sort(retired)
	d.retired.Store(&retired)
}
