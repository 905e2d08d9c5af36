package accesslog

import (
	"bytes"
	"strconv"
)

// monitor is the output of redis-cli MONITOR:
//
//	1772625600.123456 [0 127.0.0.1:50000] "CL.THROTTLE" "user123" "15" "30" "60" "1"
type monitor struct{}

func (monitor) String() string { return "MONITOR" }

func (monitor) split(to []field, line []byte) ([]field, error) {
	if string(line) == "OK" {
		return to, errNoData
	}
	stamp, rest := cutWord(line)
	seconds, _, _ := bytes.Cut(stamp, []byte("."))
	end := bytes.Index(rest, []byte(`] "`))
	if !isDigits(seconds) || end < 0 || rest[0] != '[' {
		return to, errFormat
	}
	db, address := cutWord(rest[1:end])
	words := make([][]byte, 0, 6)
	for rest = rest[end+2:]; len(rest) > 0; {
		word, after, ok := cutQuoted(rest)
		if !ok {
			return to, errFormat
		}
		words, rest = append(words, word), bytes.TrimLeft(after, " ")
	}
	if !bytes.EqualFold(words[0], []byte("CL.THROTTLE")) && !bytes.EqualFold(words[0], []byte("CL.PTHROTTLE")) {
		return to, errUnselected
	}
	if len(words) == 5 {
		words = append(words, []byte("1"))
	}
	if len(words) != 6 {
		return to, errFormat
	}
	key, err := strconv.Unquote(`"` + string(words[1]) + `"`)
	if err != nil {
		return to, errFormat
	}
	if string(db) != "0" { // each database has limits of its own
		key += " (db " + string(db) + ")"
	}
	return append(to, field{"key", []byte(key)}, field{"time", stamp}, field{"quantity", words[5]}, field{"address", address}), nil
}
