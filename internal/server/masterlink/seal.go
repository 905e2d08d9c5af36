package masterlink

import (
	"fmt"
)

// A Seal ends the stream of a cluster's master that stops. The zero value stands for none.
type Seal struct {
	MasterID string
	Index    uint64 // of the master's last map
}

const sealFormat = "seal %s %d"

// String returns what SetSeal takes, which is empty for the zero value.
func (s Seal) String() string {
	if s == (Seal{}) {
		return ""
	}
	return fmt.Sprintf(sealFormat, s.MasterID, s.Index)
}

// Command returns the seal for the stream. Redis and older releases ignore the argument of GETACK.
func (s Seal) Command() [][]byte {
	return [][]byte{[]byte("REPLCONF"), []byte("GETACK"), []byte(s.String())}
}

// SetSeal says that the server's keys are those at a seal. It ignores a text that is none.
func (f *Follower) SetSeal(text string) {
	var s Seal
	if _, err := fmt.Sscanf(text, sealFormat, &s.MasterID, &s.Index); err == nil {
		f.seal.Store(&s)
	}
}

// Seal returns the last seal, unless the keys have been replaced since, or lack something.
func (f *Follower) Seal() Seal {
	if s := f.seal.Load(); s != nil && !f.KeysDropped() && !f.NeedsResync() {
		return *s
	}
	return Seal{}
}
