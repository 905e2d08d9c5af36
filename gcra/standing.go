package gcra

// A Standing says how a key stands under a limit. It is for people: a decision tells a caller what it needs.
type Standing struct {
	Limit     int64  // as in Decision
	Remaining int64  // tokens that can be taken now
	Owed      int64  // tokens taken beyond the limit: as many have to come back before there is one to take
	NextNanos uint64 // until there is one more token; 0: none is missing, or none will ever come
	FullNanos uint64 // until none is missing
}

// Standing returns how a key stands that has this TAT stored, or any value up to now if there is no such key. The errors are Decide's.
func (l *Limit) Standing(stored, now int64) (s Standing, err error) {
	var decision Decision
	if err := Decide(stored, now, l, 0, &decision); err != nil {
		return s, err
	}
	s.Limit, s.Remaining = decision.Limit, decision.Remaining
	switch {
	case l.Window:
		w := l.windowAt(now)
		s.inWindow(l.used(w, stored, now), w.nanosLeft)
	case decision.TAT > now:
		s.inBucket(distance(now, decision.TAT), l.emissionInterval())
	}
	if s.Limit == 0 {
		s.NextNanos = 0
	}
	return s, nil
}

func (s *Standing) inWindow(used, nanosLeft uint64) {
	if used > 0 {
		s.NextNanos, s.FullNanos = nanosLeft, nanosLeft
		s.Owed = int64(used - min(used, uint64(s.Limit)))
	}
}

func (s *Standing) inBucket(ttl uint64, interval span) {
	s.FullNanos = ttl
	if interval.beyond {
		return
	}
	missing, limit := ceilDiv(ttl, interval.nanos), uint64(s.Limit)
	s.NextNanos = ttl - (missing-1)*interval.nanos
	if missing > limit {
		s.Owed = int64(missing - limit)
		s.NextNanos += uint64(s.Owed) * interval.nanos
	}
}
