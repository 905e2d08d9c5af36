package loadgen

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// A template is an encoded call in which only the last 8 digits of key numbers are missing.
type template struct {
	text    []byte
	numbers []int // where they go
	digits  []int // where the last of them goes alone

	uuidAt    int // 0: there is no keyUUID
	namespace int
}

func newTemplate(words []string, namespace int) template {
	t := template{text: respclient.Append(nil, words...), namespace: namespace}
	t.uuidAt = max(0, bytes.Index(t.text, []byte(keyUUID)))
	for at, b := range t.text {
		if b == LastDigit[0] {
			t.digits = append(t.digits, at)
		}
	}
	for {
		at := bytes.Index(t.text, []byte(KeyNumber))
		if at < 0 {
			return t
		}
		copy(t.text[at:], fmt.Sprintf("%04d%s", namespace, strings.Repeat("0", 8)))
		t.numbers = append(t.numbers, at+4)
	}
}

var fourDigits = func() (table [10_000][4]byte) {
	for n := range table {
		copy(table[n][:], fmt.Sprintf("%04d", n))
	}
	return table
}()

func (t *template) append(dst []byte, key uint32) []byte {
	start := len(dst)
	dst = append(dst, t.text...)
	for _, at := range t.numbers {
		*(*[4]byte)(dst[start+at:]) = fourDigits[key/10_000]
		*(*[4]byte)(dst[start+at+4:]) = fourDigits[key%10_000]
	}
	for _, at := range t.digits {
		dst[start+at] = '0' + byte(key%10)
	}
	if t.uuidAt > 0 {
		putUUID(dst[start+t.uuidAt:], uint64(t.namespace)<<32|uint64(key))
	}
	return dst
}

func putUUID(dst []byte, seed uint64) {
	var random rand.PCG
	random.Seed(seed, 0)
	halves := [2]uint64{random.Uint64(), random.Uint64()}
	for i := range len(keyUUID) {
		if half := &halves[i/len("????????-????-????")]; keyUUID[i] != '-' {
			dst[i], *half = "0123456789abcdef"[*half%16], *half/16
		}
	}
}

// totals add up replies in a way that does not depend on their order.
type totals struct {
	allowed   int64
	remaining int64 // of the allowed ones, in calls
}

// A source makes the calls of a workload, and works out their totals.
type source struct {
	usual, excessive template
	fill             template // for Fill
	namespace        int
	distribution     Distribution
	keys             uint32 // key numbers
	refused          float64
	random           *rand.Rand

	unfilled uint32   // while above 0, calls go through the keys in order
	order    []uint32 // the keys of a Step; nil: all keys, by their numbers
	left     []int32  // calls that each key still allows; nil unless keys are long-lived
	chosen   []uint32
	expected totals
}

func newSource(w Workload) *source {
	withQuantity := func(quantity int64) template {
		words := slices.Clone(w.Form.Words)
		words[len(words)-1] = strconv.FormatInt(quantity, 10)
		return newTemplate(words, w.Namespace)
	}
	s := &source{
		usual: newTemplate(w.Form.Words, w.Namespace), excessive: withQuantity(w.Form.Limit + 1),
		distribution: w.Distribution, keys: uint32(w.Keys / max(1, w.Form.Limits)), refused: w.Refused,
		namespace: w.Namespace, random: rand.New(rand.NewPCG(1, 2)),
	}
	s.fill = s.usual
	if w.Form.LongLived {
		s.left = slices.Repeat([]int32{int32(w.Form.Limit / w.Form.Quantity)}, int(s.keys))
	}
	return s
}

// append appends n calls.
func (s *source) append(dst []byte, n int) []byte {
	s.chosen = s.chosen[:0]
	for range n {
		if s.unfilled == 0 && s.refused > 0 && s.random.Float64() < s.refused {
			dst = s.excessive.append(dst, s.choose())
			continue
		}
		call := &s.usual
		if s.unfilled > 0 {
			call = &s.fill
		}
		key := s.choose()
		dst = call.append(dst, key)
		s.chosen = append(s.chosen, key)
	}
	if s.left == nil {
		s.expected.allowed += int64(len(s.chosen))
		return dst
	}
	for _, key := range s.chosen { // a loop of its own, so that the cache misses overlap
		if s.left[key] > 0 {
			s.left[key]--
			s.expected.allowed++
			s.expected.remaining += int64(s.left[key])
		}
	}
	return dst
}

// scatter is a prime above MaxKeys. Multiplying by it permutes the keys, so that popular ones are not
// neighbours in a server that allocates them in order.
const scatter = 2_654_435_761

func (s *source) choose() uint32 {
	switch {
	case s.unfilled > 0:
		s.unfilled--
		if s.order != nil {
			return s.order[s.unfilled]
		}
		return s.unfilled
	case s.distribution == Hot:
		return 0
	case s.distribution == Zipf:
		// The inverse of the continuous distribution. rand.Zipf has no exponent of 1, and would make
		// the generator slower than the server.
		rank := uint64(math.Exp(s.random.Float64() * math.Log(float64(s.keys+1))))
		return uint32(rank * scatter % uint64(s.keys))
	}
	return s.random.Uint32N(s.keys)
}
