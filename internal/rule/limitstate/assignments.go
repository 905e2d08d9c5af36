package limitstate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

const (
	// MaxAssignments is how many one identity may have. Every decision on it reads them all.
	MaxAssignments = 64
	// Lasting is the end of an assignment that has none.
	Lasting = math.MaxInt64
)

// An Assignment is something that an operator has set for an identity. Package policy gives subjects
// and values their meaning.
type Assignment struct {
	Subject, Value []byte // of at most 255 bytes each
	EndMillis      int64  // Unix ms from which on it no longer applies, or Lasting
}

// compareAssignments is the stored order: by subject, and a temporary one before a lasting one.
func compareAssignments(a, b Assignment) int {
	return cmp.Or(bytes.Compare(a.Subject, b.Subject), cmp.Compare(a.EndMillis/Lasting, b.EndMillis/Lasting))
}

// SortAssignments puts assignments in the order in which they are stored and decoded.
func SortAssignments(all []Assignment) { slices.SortFunc(all, compareAssignments) }

// IsAssignments reports whether KindOf returns Assignments. For any other kind it reads only the header.
func IsAssignments(value []byte) bool {
	_, ok := bodyOf(value, Assignments)
	return ok && KindOf(value) == Assignments
}

// DecodeAssignments appends those in a value that have not ended at nowMillis. They point into the
// value, which is nil if there is no key.
func DecodeAssignments(to []Assignment, value []byte, nowMillis int64) ([]Assignment, error) {
	if value == nil {
		return to, nil
	}
	body, ok := bodyOf(value, Assignments)
	if !ok || len(body) == 0 {
		return nil, ErrWrongType
	}
	var previous Assignment
	first := len(to)
	for n := 0; len(body) > 0; n++ {
		end, size := binary.Uvarint(body)
		if size <= 0 || end >= Lasting || n == MaxAssignments {
			return nil, ErrWrongType
		}
		a := Assignment{EndMillis: cmp.Or(int64(end), Lasting)}
		a.Subject, body = cutText(body[size:])
		if a.Value, body = cutText(body); a.Value == nil || n > 0 && compareAssignments(previous, a) >= 0 {
			return nil, ErrWrongType
		}
		if previous = a; string(a.Subject) == cycleTimeSubject {
			joinCycle(to[first:], a.Value)
		} else if a.EndMillis > nowMillis {
			to = append(to, a)
		}
	}
	return to, nil
}

// cutText cuts off a text that follows its length. Both results are nil if it is not all there.
func cutText(b []byte) (text, rest []byte) {
	if len(b) == 0 || int(b[0]) >= len(b) {
		return nil, nil
	}
	return b[1 : 1+int(b[0])], b[1+int(b[0]):]
}

// EncodeAssignments sorts assignments whose CountStored is 1 to MaxAssignments, and returns them as a value,
// with the end of the last one. No two may be of one subject, unless one is lasting and the other is not.
func EncodeAssignments(all []Assignment) (value []byte, endMillis int64) {
	SortAssignments(all)
	var c Change
	c.begin(Assignments)
	for _, a := range splitCycle(all) {
		c.Value = binary.AppendUvarint(c.Value, uint64(a.EndMillis%Lasting))
		c.Value = append(append(c.Value, byte(len(a.Subject))), a.Subject...)
		c.Value = append(append(c.Value, byte(len(a.Value))), a.Value...)
		endMillis = max(endMillis, a.EndMillis)
	}
	return c.Value, endMillis
}
