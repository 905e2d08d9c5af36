package gcra

import "math"

// Take takes as many tokens as there are, up to quantity, and says in decision.Taken how many that was. Where that is less than
// quantity, the call counts as limited, and RetryAfter tells when there will be another token. The rest is as Decide has it; a
// quantity below 0 is an ErrNegativeQuantity. With an error the key stays as it is, and decision means nothing.
func Take(stored, now int64, limit *Limit, quantity int64, decision *Decision) error {
	if quantity < 0 {
		return ErrNegativeQuantity
	}
	if err := Decide(stored, now, limit, quantity, decision); err != nil {
		return err
	}
	decision.Taken = quantity
	if !decision.Limited {
		return nil
	}
	decision.Taken = decision.Remaining
	return limit.charge(now, decision.Taken, decision)
}

// Debit takes quantity tokens whether they are there or not: what was spent cannot be refused any more. Where that goes past the
// limit, the call counts as limited, and RetryAfter tells when the debt will have drained so far that there is a token again.
//
// A quantity below 0 gives back what was charged too much, also if the key stays past its limit: Decide refuses that, as it would any
// call, and the tokens would be lost. The debt of a window stops growing at 1,000 times its count or just below 10⁹, whichever is
// more. With an error the key stays as it is, and decision means nothing.
func Debit(stored, now int64, limit *Limit, quantity int64, decision *Decision) error {
	if quantity < 0 && limit.Window {
		return limit.refundInWindow(stored, now, quantity, decision)
	}
	if err := Decide(stored, now, limit, quantity, decision); err != nil || !decision.Limited {
		return err
	}
	return limit.charge(now, quantity, decision)
}

// refundInWindow is Debit for a refund to a window. Decide allows every such refund, so a second
// look tells whether the window is still overdrawn.
func (l *Limit) refundInWindow(stored, now, quantity int64, decision *Decision) error {
	if err := Decide(stored, now, l, quantity, decision); err != nil {
		return err
	}
	if l.used(l.windowAt(now), decision.TAT, now) <= uint64(l.Count) {
		return nil
	}
	err := l.charge(now, 0, decision)
	decision.Write = Store
	return err
}

// charge takes quantity tokens from the key of a call that Decide has refused, or gives them back, and leaves no token. So what there is to answer is
// what the next call would hear that wants one.
func (l *Limit) charge(now, quantity int64, decision *Decision) error {
	from, token, most := now, l.emissionInterval(), distance(now, math.MaxInt64) // debt counts from there
	ceiling := most
	var w window
	if l.Window {
		w = l.windowAt(now)
		from, token, most, ceiling = w.end, span{nanos: 1}, w.most, w.plausible
	}
	debt := distance(from, max(from, decision.TAT))
	if quantity < 0 {
		debt = token.times(distance(quantity, 0)).shorten(debt)
	} else {
		var fits bool
		if debt, fits = token.times(uint64(quantity)).lengthen(debt, most); !fits {
			return l.errTooFar(now)
		}
	}
	if debt = min(debt, ceiling); l.Window {
		debt = l.unmistakable(w, debt)
	}
	if err := Decide(int64(uint64(from)+debt), now, l, 1, decision); err != nil {
		return err
	}
	if quantity != 0 {
		decision.Write = Store
	}
	return nil
}
