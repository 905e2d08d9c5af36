package revision

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// MaxBytes is the longest text of a revision.
const MaxBytes = 80

// A Revision names the last change that a copy includes. The zero value means that this is not known.
type Revision struct {
	// Lineage is random, and passes from a master to its successors. It keeps the keys of other masters
	// and other clusters from being compared.
	Lineage uint32
	// Term grows whenever the cluster lets a promoted or restarted master decide.
	Term uint64
	// Offset is that of the replication stream, after the change.
	Offset int64
	// Alone is about how many changes were made after that outside the cluster.
	Alone uint64 `json:",omitempty"`
}

// IsZero reports whether the revision is unknown.
func (r Revision) IsZero() bool { return r == Revision{} }

// In returns r if it is of that lineage, and otherwise the zero value.
func (r Revision) In(lineage uint32) Revision {
	if r.Lineage != lineage {
		return Revision{}
	}
	return r
}

// Compare orders revisions of one lineage. The zero value comes first.
func (r Revision) Compare(other Revision) int {
	return cmp.Or(cmp.Compare(r.Term, other.Term), cmp.Compare(r.Offset, other.Offset), cmp.Compare(r.Alone, other.Alone))
}

// changeBytes is about what a change takes in the stream.
const changeBytes = 100

// Weigh is Compare for choosing a copy. Of two that have diverged within a term, since one has run outside
// the cluster, that with more changes is the greater.
func (r Revision) Weigh(other Revision) int {
	weight := func(r Revision) uint64 { return uint64(r.Offset) + changeBytes*r.Alone }
	return cmp.Or(cmp.Compare(r.Term, other.Term), cmp.Compare(weight(r), weight(other)))
}

// InCluster returns the revision before any changes outside the cluster.
func (r Revision) InCluster() Revision {
	r.Alone = 0
	return r
}

// Describe says in words what a copy has.
func (r Revision) Describe() string {
	text := fmt.Sprintf("data up to term %d, offset %d", r.Term, r.Offset)
	switch {
	case r.Term == 0:
		return "keys of unknown age"
	case r.Alone > 0:
		return text + ", and changes from a run outside the cluster"
	}
	return text
}

// Includes reports whether r is other, or a later revision of its lineage.
func (r Revision) Includes(other Revision) bool { return r.In(other.Lineage).Compare(other) >= 0 }

// Then returns the revision of a copy that had r, and has since got the changes up to next.
func (r Revision) Then(next Revision) Revision {
	if r.Includes(next) {
		return r
	}
	return next
}

// Append appends the text that Parse reads, such as 5f3a9c01:12:34567, or with Alone 5f3a9c01:12:34567+8.
// Files store it.
func (r Revision) Append(text []byte) []byte {
	text = strconv.AppendUint(text, uint64(r.Lineage), 16)
	text = strconv.AppendUint(append(text, ':'), r.Term, 10)
	text = strconv.AppendInt(append(text, ':'), r.Offset, 10)
	if r.Alone > 0 {
		text = strconv.AppendUint(append(text, '+'), r.Alone, 10)
	}
	return text
}

func (r Revision) String() string { return string(r.Append(nil)) }

// Parse returns the zero value for a text that is no revision.
func Parse(text string) Revision {
	text, after, _ := strings.Cut(text, "+")
	alone, badAlone := strconv.ParseUint(cmp.Or(after, "0"), 10, 56)
	first, rest, _ := strings.Cut(text, ":")
	second, third, _ := strings.Cut(rest, ":")
	lineage, badLineage := strconv.ParseUint(first, 16, 32)
	term, badTerm := strconv.ParseUint(second, 10, 64)
	offset, badOffset := strconv.ParseUint(third, 10, 63)
	if cmp.Or(badLineage, badTerm, badOffset, badAlone) != nil {
		return Revision{}
	}
	return Revision{uint32(lineage), term, int64(offset), alone}
}

// ChangedAt returns the revision after a change that ends at an offset. An unknown one stays unknown.
func (r Revision) ChangedAt(offset int64) Revision {
	if !r.IsZero() {
		r.Offset = max(r.Offset, offset)
	}
	return r
}
