package envoy

import (
	"context"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/inflight"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// Two bytes of a request can be a descriptor or an entry, which take this much to decide and answer.
const (
	descriptorBytes = 8 << 10 // with a rule of eight limits
	entryBytes      = 128
)

// A descriptor in shadow or quota mode has its own goroutine and call, which may be kept to be undone.
// That takes up to apartBytes more. They are claimed only beyond usualDescriptors, so that what proxies
// usually send remains a small request, which never waits.
const (
	apartBytes       = 24 << 10
	usualDescriptors = 25
)

// A request within both of these is covered by what each call claims anyway.
const (
	ordinaryBytes       = 1 << 10
	ordinaryDescriptors = 8
)

// A size is what is known of a request before it is decoded.
type size struct {
	bytes, descriptors, entries int
}

// reserve waits until there is room to decide the request, and pins its claim. It does not give up
// with the caller, since a request that a proxy has let pass must count.
func (s size) reserve(claim *inflight.Claim) error {
	if s.bytes > ordinaryBytes || s.descriptors > ordinaryDescriptors {
		need := inflight.Copies*s.bytes + descriptorBytes*s.descriptors + entryBytes*s.entries
		need += apartBytes * max(s.descriptors-usualDescriptors, 0)
		if err := claim.Need(context.Background(), need); err != nil {
			return err
		}
	}
	if !claim.Pin() {
		return inflight.ErrEnded
	}
	return nil
}

// sizeOfMessage counts the descriptors that decodeRequest would read, and bounds their entries.
func sizeOfMessage(b []byte) size {
	s := size{bytes: len(b)}
	for m := (message{rest: b}); s.descriptors < rules.MaxDescriptors && m.next(); {
		if m.tag == 2<<3|delimited {
			s.descriptors++
			s.entries += min(len(m.bytes)/2, rules.MaxEntries)
		}
	}
	return s
}

// sizeOfJSON counts descriptors and entries, and fails at the first that is too many. They are the
// only objects that a request has in arrays. Other faults are left to the parser, which stops there.
func sizeOfJSON(text []byte) (size, error) {
	s := size{bytes: len(text)}
	var objects, arrays, entries int // those that are open, and the entries of this descriptor
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '[':
			arrays++
		case ']':
			arrays--
		case '}':
			objects--
		case '{':
			switch objects++; {
			case objects == 2 && arrays == 1:
				if s.descriptors, entries = s.descriptors+1, 0; s.descriptors > rules.MaxDescriptors {
					return s, gate.ErrDescriptors
				}
			case objects == 3 && arrays == 2:
				if s.entries, entries = s.entries+1, entries+1; entries > rules.MaxEntries {
					return s, gate.ErrEntries
				}
			}
		}
	}
	return s, nil
}
