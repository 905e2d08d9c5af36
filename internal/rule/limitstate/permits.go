package limitstate

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/gcra"
)

// MaxPermits is the largest limit of Acquire. Each call copies the whole state, 16 bytes a permit.
const MaxPermits = 1000

const permitBytes = timeBytes + 8

// The errors of Acquire and Renew, besides ErrWrongType.
var (
	ErrPermitLimit = errors.New("ERR limit is out of range, must be between 0 and 1000")
	ErrPermitTTL   = errors.New("ERR ttl_ms is out of range, must be at least 1 and end before the year 2262")
)

// A Grant is the answer to Acquire.
type Grant struct {
	Refused    bool
	InFlight   int64 // permits that are held after the call
	RetryNanos int64 // until deadlines alone make room; 0 if not refused or if the limit is 0
}

// RetryMillis returns RetryNanos in whole milliseconds, rounded up, or -1 in place of 0.
func (g Grant) RetryMillis() int64 {
	if g.RetryNanos == 0 {
		return -1
	}
	return roundUp(g.RetryNanos, nanosPerMilli)
}

func decodePermits(value []byte) (permits []byte, err error) {
	return decodeList(value, Permits, permitBytes, MaxPermits)
}

// holders are the permits that count at some instant, as one holder sees them.
type holders struct {
	before, after []byte // the others' permits, on either side of the holder's own
	holds         bool
	hash          uint64
}

func openPermits(value []byte, now int64, id []byte) (h holders, err error) {
	permits, err := decodePermits(value)
	_, permits = split(permits, permitBytes, now)
	h.before, h.hash = permits, xxhash.Sum64(id)
	for at := 0; at < len(permits); at += permitBytes {
		if binary.LittleEndian.Uint64(permits[at+timeBytes:]) == h.hash {
			h.before, h.after, h.holds = permits[:at], permits[at+permitBytes:], true
			break
		}
	}
	return h, err
}

func (h *holders) others() int64 { return int64(len(h.before)+len(h.after)) / permitBytes }

// release encodes the others' permits.
func (h *holders) release(change *Change) {
	change.begin(Permits)
	change.Value = append(append(change.Value, h.before...), h.after...)
	if h.others() == 0 {
		change.Write = gcra.Remove
	} else {
		change.EndNanos = timeAt(change.Value[len(change.Value)-permitBytes:])
	}
}

// hold encodes the others' permits and the holder's own, with that deadline.
func (h *holders) hold(deadline int64, change *Change) {
	h.release(change)
	sooner, later := split(change.Value[headerBytes:], permitBytes, deadline)
	value := append(change.Value, make([]byte, permitBytes)...)
	own := value[headerBytes+len(sooner):]
	copy(own[permitBytes:], later)
	binary.LittleEndian.PutUint64(own, uint64(deadline))
	binary.LittleEndian.PutUint64(own[timeBytes:], h.hash)
	change.Write, change.Value, change.EndNanos = gcra.Store, value, timeAt(value[len(value)-permitBytes:])
}

func deadlineOf(now, ttlMillis int64) (int64, error) {
	if ttlMillis < 1 || ttlMillis > (math.MaxInt64-now)/nanosPerMilli {
		return 0, ErrPermitTTL
	}
	return now + ttlMillis*nanosPerMilli, nil
}

// Acquire gives the holder with that id a permit for ttlMillis, if fewer than limit are held. A
// holder that has one keeps it, whatever the limit, and it is renewed. value, now and change are as
// for Decide.
func Acquire(value []byte, now, limit, ttlMillis int64, id []byte, change *Change) (g Grant, err error) {
	if limit < 0 || limit > MaxPermits {
		return g, ErrPermitLimit
	}
	deadline, err := deadlineOf(now, ttlMillis)
	if err != nil {
		return g, err
	}
	h, err := openPermits(value, now, id)
	if err != nil {
		return g, err
	}
	if h.holds || h.others() < limit {
		h.hold(deadline, change)
		return Grant{InFlight: h.others() + 1}, nil
	}
	change.Write = gcra.Keep
	g = Grant{Refused: true, InFlight: h.others()}
	if limit > 0 {
		g.RetryNanos = timeAt(h.before[(g.InFlight-limit)*permitBytes:]) - now
	}
	return g, nil
}

// Renew makes a permit last for ttlMillis from now, and reports whether the holder has one.
func Renew(value []byte, now, ttlMillis int64, id []byte, change *Change) (held bool, err error) {
	deadline, err := deadlineOf(now, ttlMillis)
	if err != nil {
		return false, err
	}
	h, err := openPermits(value, now, id)
	if change.Write = gcra.Keep; h.holds {
		h.hold(deadline, change)
	}
	return h.holds, err
}

// HasPermit reports whether the holder with that id has a permit in a value.
func HasPermit(value []byte, now int64, id []byte) bool {
	h, _ := openPermits(value, now, id)
	return h.holds
}

// Release ends a permit, and reports whether the holder had one.
func Release(value []byte, now int64, id []byte, change *Change) (held bool, err error) {
	h, err := openPermits(value, now, id)
	if change.Write = gcra.Keep; h.holds {
		h.release(change)
	}
	return h.holds, err
}

// PermitStanding returns how a key with permits stands under a limit, if nobody renews or releases.
func PermitStanding(value []byte, now, limit int64) (s gcra.Standing, err error) {
	if limit < 0 || limit > MaxPermits {
		return s, ErrPermitLimit
	}
	permits, err := decodePermits(value)
	_, permits = split(permits, permitBytes, now)
	held := int64(len(permits) / permitBytes)
	s.Limit, s.Remaining, s.Owed = limit, max(0, limit-held), max(0, held-limit)
	if held > 0 {
		s.FullNanos = uint64(timeAt(permits[len(permits)-permitBytes:]) - now)
	}
	if held > 0 && limit > 0 {
		s.NextNanos = uint64(timeAt(permits[s.Owed*permitBytes:]) - now)
	}
	return s, err
}
