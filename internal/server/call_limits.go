package server

import (
	"strings"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// cellPrefix begins redis-cell's errors, which CL.THROTTLE repeats to the letter.
const cellPrefix = "Cell error: Store error: "

// errorText returns the reply for an error. Our own commands have ERR in place of redis-cell's
// prefix. The rest stays, because the Go library looks for "Couldn't parse as integer: ". c is nil
// for a call that was refused before it ran, whose error is final.
func (c *operation) errorText(err error) string {
	if reason, found := strings.CutPrefix(err.Error(), cellPrefix); found && c != nil && !c.Has(command.OfRedisCell) {
		return "ERR " + reason
	}
	return err.Error()
}

// usage is the error for the wrong number of arguments.
func usage(c *operation) error {
	arguments := limitArguments
	switch {
	case c.arguments != "":
		arguments = c.arguments
	case c.Keys.Last < 0:
		arguments += " <quantity> [<key> <max_burst> <count per period> <period> <quantity> ...]"
	case c.Arity > 0:
		arguments += " <quantity>"
	default:
		arguments += " [<quantity>]"
	}
	text := "Usage: " + c.Name + " " + arguments
	if c.Has(command.OfRedisCell) {
		return argv.ReplyError(cellPrefix + text)
	}
	return argv.ReplyError("ERR wrong number of arguments. " + text)
}

// limitArguments are the first arguments of a command on a limit, as usage shows them.
const limitArguments = "<key> <max_burst> <count per period> <period>"

// limitOfCall reads what follows the key of a command on one limit: max_burst count period [quantity].
func limitOfCall(cmd *operation, words [][]byte) (limit gcra.Limit, quantity int64, err error) {
	if len(words) > 6 {
		return limit, 0, usage(cmd)
	}
	return parseLimit(words[2:], cmd.unit)
}

// parseLimit reads max_burst count period [quantity], with redis-cell's error for a word that is not an integer. WINDOW,
// SLIDING or LOG may take the place of max_burst, and after WINDOW a calendar period that of period.
func parseLimit(words [][]byte, unit gcra.Unit) (limit gcra.Limit, quantity int64, err error) {
	integers := [4]int64{3: 1}
	for i, word := range words {
		n, isInteger := resp.ParseInt(word)
		switch {
		case isInteger:
			integers[i] = n
		case i == 0:
			limit.Kind, err = parseWindowKind(word)
			limit.Window = true
		case i == 2 && limit.Window:
			limit.Calendar, err = parseCalendar(word)
		default:
			err = errNotInteger(word)
		}
		if err != nil {
			return limit, 0, err
		}
	}
	limit.MaxBurst, limit.Count, limit.Period, limit.Unit = integers[0], integers[1], integers[2], unit
	return limit, integers[3], nil
}

func parseWindowKind(word []byte) (gcra.WindowKind, error) {
	for kind := gcra.Fixed; kind <= gcra.Log; kind++ {
		if argv.Is(word, kind.String()) {
			return kind, nil
		}
	}
	return 0, errNotInteger(word)
}

func parseCalendar(word []byte) (*gcra.Calendar, error) {
	c, err := calendar.ParseInRule(word)
	switch err {
	case calendar.ErrPeriod:
		return nil, errNotInteger(word)
	case calendar.ErrZone, calendar.ErrDay, calendar.ErrTimeInRule:
		return nil, argv.ReplyError("ERR " + err.Error())
	}
	return c, nil
}

// parseIntegers reads as many integers as there are words.
func parseIntegers(words [][]byte, integers []int64) error {
	for i, word := range words {
		var isInteger bool
		if integers[i], isInteger = resp.ParseInt(word); !isInteger {
			return errNotInteger(word)
		}
	}
	return nil
}

func errNotInteger(word []byte) error {
	return argv.ReplyError(cellPrefix + "Couldn't parse as integer: " + string(word))
}

// parseSeveral parses the limits of a call into memory of the batch.
func parseSeveral(s *Server, b *batch, c *call) error {
	requests, err := appendRequests(b.requests, s, c)
	if err != nil {
		return err
	}
	b.requests, c.several = requests, requests[len(b.requests):]
	return nil
}

// appendRequests parses the words of a call of several limits.
func appendRequests(requests []engine.Request, s *Server, c *call) ([]engine.Request, error) {
	words, wordsEach := c.args[1:], c.command.Keys.Step
	switch {
	case len(words)%wordsEach != 0:
		return requests, usage(c.command)
	case len(words)/wordsEach > engine.MaxLimits:
		return requests, engine.ErrTooManyLimits
	}
	for ; len(words) > 0; words = words[wordsEach:] {
		limit, quantity, err := parseLimit(words[1:wordsEach], c.command.unit)
		if err != nil {
			return requests, err
		}
		s.noteCalendar(&limit)
		requests = append(requests, engine.Request{Key: s.shards.Key(c.key.DB, words[0]), Limit: limit, Quantity: quantity})
	}
	return requests, nil
}
