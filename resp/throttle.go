package resp

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tidwall/redcon"
)

const (
	throttleHead    = "*5\r\n:0\r\n"
	throttleAllHead = "*4\r\n:0\r\n"
)

// smallIntBits is the width of the integers, with 1 added, that have their
// replies in a table.
const smallIntBits = 10

// shortInts is a power of two below which integers have at most six digits.
const shortInts = 1 << 19

// smallInts holds the replies for the integers from -1 to 1022, the first byte
// lowest, each with its length in the highest byte: at most four digits fit.
var smallInts = func() (table [1 << smallIntBits]uint64) {
	for i := range table {
		var reply [8]byte
		n := copy(reply[:], redcon.AppendInt(nil, int64(i)-1))
		reply[7] = byte(n)
		table[i] = binary.LittleEndian.Uint64(reply[:])
	}
	return table
}()

// AppendThrottle appends the reply to CL.THROTTLE, five integers: whether the
// call was refused, the limit, the tokens remaining, and in seconds when to
// retry (-1 for a call that was not refused) and when the bucket is full again.
// It is what [Writer] would append, in a fraction of the time.
func AppendThrottle(dst []byte, limited bool, limit, remaining, retryAfter, resetAfter int64) []byte {
	dst = slices.Grow(dst, len(replyRoom{}))
	r := (*replyRoom)(dst[len(dst):cap(dst)])
	r.putHead(throttleHead, limited)
	n := uint(len(throttleHead))
	// The first two cases of putInt, in a form that the compiler inlines.
	putShort := func(at uint, n int64) uint {
		if n < 1000 {
			return r.putSmall(at, n)
		}
		return r.putGroup(r.putSmall(at, int64(uint32(n)/1000)), uint32(n)%1000)
	}
	if uint64(limit|remaining) < shortInts {
		n = putShort(putShort(n, limit), remaining)
	} else {
		n = r.putInt(r.putInt(n, limit), remaining)
	}
	if uint64((retryAfter+1)|resetAfter) < shortInts {
		n = putShort(putShort(n, retryAfter), resetAfter)
	} else {
		n = r.putInt(r.putInt(n, retryAfter), resetAfter)
	}
	return dst[:len(dst)+int(n)]
}

// AppendThrottleAll appends the beginning of the reply to CL.MTHROTTLE: whether
// the call was refused, the number of the decisive limit, in milliseconds when
// to retry, and the head of an array. As many replies to CL.THROTTLE follow as
// there are limits.
func AppendThrottleAll(dst []byte, limited bool, decisive int, retryAfter int64, limits int) []byte {
	dst = slices.Grow(dst, len(replyRoom{}))
	r := (*replyRoom)(dst[len(dst):cap(dst)])
	r.putHead(throttleAllHead, limited)
	array := r.putInt(r.putInt(uint(len(throttleAllHead)), int64(decisive)), retryAfter)
	n := r.putInt(array, int64(limits))
	r[array] = '*'
	return dst[:len(dst)+int(n)]
}

// AppendIntegers appends what [Writer] would, in a fraction of the time. It panics on more than five integers.
func AppendIntegers(dst []byte, integers ...int64) []byte {
	if len(integers) > 5 {
		panic("resp: AppendIntegers of more than five")
	}
	dst = slices.Grow(dst, len(replyRoom{}))
	r := (*replyRoom)(dst[len(dst):cap(dst)])
	n := uint(0)
	for _, integer := range integers {
		if uint64(integer+1) < 1<<smallIntBits {
			n = r.putSmall(n, integer)
		} else {
			n = r.putInt(n, integer)
		}
	}
	return dst[:len(dst)+int(n)]
}

// A replyRoom is where a reply is put together, a word at a time. Up to 7 bytes behind the reply are
// overwritten too.
type replyRoom [replyOffsets + 8]byte

// replyOffsets is a power of two above the longest reply. Offsets are taken modulo this, which
// changes none and saves the bounds checks.
const replyOffsets = 128

func (r *replyRoom) put(at uint, word uint64) {
	binary.LittleEndian.PutUint64(r[at%replyOffsets:], word)
}

func (r *replyRoom) putHead(head string, limited bool) {
	copy(r[:], head)
	if limited {
		r[len(head)-len("0\r\n")] = '1'
	}
}

// putSmall writes the reply for an integer that smallInts has, and returns where it ends.
func (r *replyRoom) putSmall(at uint, n int64) uint {
	reply := smallInts[(n+1)&(1<<smallIntBits-1)]
	r.put(at, reply)
	return at + uint(reply>>56)
}

// putInt is putSmall for any integer. It writes the first digits as a small integer, and then groups
// of three, each over the line end of the one before.
func (r *replyRoom) putInt(at uint, n int64) uint {
	switch u := uint64(n); {
	case u+1 < 1<<smallIntBits:
		return r.putSmall(at, n)
	case u < 1e6:
		return r.putGroup(r.putSmall(at, int64(uint32(u)/1e3)), uint32(u)%1e3)
	case u < 1e12:
		high, low := uint32(u/1e6), uint32(u%1e6)
		if high < 1e3 {
			at = r.putSmall(at, int64(high))
		} else {
			at = r.putGroup(r.putSmall(at, int64(high/1e3)), high%1e3)
		}
		return r.putGroup(r.putGroup(at, low/1e3), low%1e3)
	}
	return at + uint(len(redcon.AppendInt(r[at:at], n)))
}

// putGroup appends three digits to the integer reply that ends at an offset.
func (r *replyRoom) putGroup(end uint, group uint32) uint {
	at := (end - 2) % replyOffsets
	*(*[4]byte)(r[at:]), r[at+4] = digitGroups[group%1024], '\n'
	return end + 3
}

// digitGroups holds the numbers below 1,000 as three digits and a carriage return.
var digitGroups = func() (table [1024][4]byte) {
	for n := range 1000 {
		table[n] = [4]byte(fmt.Appendf(nil, "%03d\r", n))
	}
	return table
}()
