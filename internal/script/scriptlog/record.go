package scriptlog

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

const (
	// MaxTotalBytes is how much of scripts a server stores at most.
	MaxTotalBytes = 16 << 20

	key       = "cellserver:script"
	partBytes = 32 << 10
)

// A Verb says what a change does.
type Verb string

// The verbs.
const (
	Load  Verb = "load"
	Drop  Verb = "drop" // a script is no longer stored, to make room
	Flush Verb = "flush"
)

// A Change is one change to the stored scripts. The zero value does nothing.
type Change struct {
	Verb Verb
	Text string // the script for Load, and its SHA1 in hexadecimal for Drop
}

// Records returns the commands that stand for the change.
func (c Change) Records() (records [][][]byte) {
	add := func(rest string) {
		records = append(records, [][]byte{[]byte("DEL"), []byte(key), []byte(key + ":" + string(c.Verb) + rest)})
	}
	switch c.Verb {
	case Load:
		for at := 0; at == 0 || at < len(c.Text); at += partBytes {
			add(fmt.Sprintf(":%d:%d:%s", len(c.Text), at, c.Text[at:min(at+partBytes, len(c.Text))]))
		}
	case Drop:
		add(":" + c.Text)
	case Flush:
		add("")
	}
	return records
}

// IsRecord reports whether a command is a record.
func IsRecord(words [][]byte) bool {
	return len(words) == 3 && string(words[1]) == key && string(words[0]) == "DEL" && bytes.HasPrefix(words[2], []byte(key+":"))
}

// A Decoder turns records into changes. The zero value is ready for use.
type Decoder struct{ parts []byte }

// Decode takes the last word of a record. It returns the zero value unless that completes a change. A
// script of which a crash has left only the beginning is ignored.
func (d *Decoder) Decode(word []byte) Change {
	switch verb, rest, _ := strings.Cut(strings.TrimPrefix(string(word), key+":"), ":"); Verb(verb) {
	case Load:
		return d.addPart(rest)
	case Drop, Flush:
		return Change{Verb(verb), rest}
	}
	return Change{}
}

func (d *Decoder) addPart(record string) Change {
	length, rest, _ := strings.Cut(record, ":")
	offset, part, _ := strings.Cut(rest, ":")
	if offset == "0" {
		d.parts = nil
	}
	if offset != strconv.Itoa(len(d.parts)) || len(d.parts)+len(part) > MaxTotalBytes {
		return Change{}
	}
	d.parts = append(d.parts, part...)
	if length != strconv.Itoa(len(d.parts)) {
		return Change{}
	}
	text := string(d.parts)
	d.parts = nil
	return Change{Load, text}
}
