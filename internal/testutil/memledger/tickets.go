package memledger

import "time"

// A ticket is a reservation that was acknowledged.
type ticket struct {
	name      uint32
	account   int // its index
	lasts     time.Duration
	ends      time.Time
	monthEnd  time.Time // of the month that it has charged
	isSettled bool
}

func (l *Ledger) newTicket(account int) ticket {
	l.names++
	lasts := []time.Duration{time.Hour, 24 * time.Hour, 10 * 24 * time.Hour}[l.random.IntN(3)]
	return ticket{name: l.names, account: account, lasts: lasts, ends: l.options.Now.Add(lasts), monthEnd: monthEnd(l.options.Now)}
}

// settle repeats the reservations of random tickets, and settles each twice, whether it was settled
// before or not. Only a ticket's first settlement counts, and none of this may get OOM.
func (l *Ledger) settle(count int) {
	for i := 0; i < count && len(l.tickets) > 0; i++ {
		t := &l.tickets[l.random.IntN(len(l.tickets))]
		a := &l.accounts[t.account]
		if a.calls > 2*mostCalls {
			continue
		}
		settlement, change := "CL.SETTLE $ticket $ticketMillis 0 $key monthly 200", int8(1)
		if a.calls > 1 && t.monthEnd.After(l.options.Now) && l.random.IntN(2) == 0 {
			settlement, change = "CL.SETTLE $ticket $ticketMillis 0 $key monthly 0", -1
		}
		r := request{account: *a, ticket: *t, commands: kinds[a.kind].call + "; " + settlement + "; " + settlement}
		if replies := l.mustExchange([]request{r})[0]; firstError(replies) != nil {
			l.t.Fatalf("ticket %+v of caller %d gets %v for %s", *t, a.name, replies, r.commands)
		}
		if !t.isSettled {
			a.calls += change
			t.isSettled, t.ends = true, l.options.Now.Add(t.lasts)
		}
	}
}
