package memledger

import (
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// patience is long, for the guest's emulated processors.
const patience = 5 * time.Minute

// A request is some commands, with what their variables stand for.
type request struct {
	account
	index    int // of the account
	commands string
	change   int8 // of the account's calls, if the request is acknowledged
	ticket   ticket
}

// batchSize is how many requests are pipelined: few enough that the server's buffers stay small.
func (l *Ledger) batchSize() int { return max(16, 32<<10/(l.options.NameBytes+100)) }

// variable returns what $name stands for in the commands of a request.
func (l *Ledger) variable(r *request, name string) string {
	switch name {
	case "key":
		return l.options.Prefix + strconv.Itoa(int(r.name)) + l.padding
	case "witness": // a short key that is written together with a long one
		return l.variable(r, "key") + ":w" + l.variable(r, "calls")
	case "cost":
		return strconv.Itoa(cost * int(r.change))
	case "calls":
		return strconv.Itoa(int(r.calls))
	case "next":
		return strconv.Itoa(int(r.calls) + 1)
	case "total":
		return strconv.Itoa(cost * (int(r.calls) + 1))
	case "ticket":
		return "ticket-" + strconv.Itoa(int(r.ticket.name))
	case "ticketMillis":
		return strconv.FormatInt(r.ticket.lasts.Milliseconds(), 10)
	case "soon":
		return strconv.FormatInt(l.options.Now.Add(50*time.Minute).Unix(), 10)
	case "monthEnd":
		return strconv.FormatInt(monthEnd(l.options.Now).Unix(), 10)
	case "hundredBytes":
		return strings.Repeat("x", cost)
	case "dump":
		return l.dump
	}
	return scripts[name]
}

// exchange pipelines requests, and returns the replies to each. It returns none if the connection breaks.
func (l *Ledger) exchange(requests []request) ([][]respclient.Reply, error) {
	var pipeline []byte
	replies := make([][]respclient.Reply, len(requests))
	for i := range requests {
		for command := range strings.SplitSeq(requests[i].commands, ";") {
			words := strings.Fields(command)
			for w, word := range words {
				words[w] = os.Expand(word, func(name string) string { return l.variable(&requests[i], name) })
			}
			pipeline = respclient.Append(pipeline, words...)
			replies[i] = append(replies[i], respclient.Reply{})
		}
	}
	conn := l.conn
	_ = conn.SetDeadline(time.Now().Add(patience))
	go conn.Write(pipeline) // if that fails, so does a read
	for _, each := range replies {
		for i := range each {
			var err error
			if each[i], err = respclient.Read(conn.In); err != nil {
				return nil, err
			}
		}
	}
	return replies, nil
}

func (l *Ledger) mustExchange(requests []request) [][]respclient.Reply {
	replies, err := l.exchange(requests)
	if err != nil {
		l.t.Fatal(err)
	}
	return replies
}

func firstError(replies []respclient.Reply) error { return respclient.Reply{Elements: replies}.Err() }
