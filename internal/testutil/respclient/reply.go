package respclient

import (
	"errors"
	"strconv"
	"strings"
)

// A Reply is one value of RESP2 or RESP3.
type Reply struct {
	Raw      string  // the bytes as they arrived
	Kind     byte    // the first of them
	Text     string  // of a string, number or error
	Elements []Reply // of an array, set or push; of a map, the keys and values in turn
}

// IsNull reports whether the reply is one of the protocol's three nulls.
func (r Reply) IsNull() bool { return r.Kind == '_' || r.Raw == "$-1\r\n" || r.Raw == "*-1\r\n" }

// IsArray reports whether the reply is an array that is not null.
func (r Reply) IsArray() bool { return r.Kind == '*' && !r.IsNull() }

func (r Reply) isAggregate() bool { return strings.IndexByte("*~>%", r.Kind) >= 0 }

// Integer returns the value of an integer reply.
func (r Reply) Integer() (n int64, ok bool) {
	n, err := strconv.ParseInt(r.Text, 10, 64)
	return n, err == nil && r.Kind == ':'
}

// Field returns the value of a map's key, also in RESP2, where a map is an array.
func (r Reply) Field(key string) (value Reply, found bool) {
	for i := 0; i+1 < len(r.Elements); i += 2 {
		if r.Elements[i].Text == key {
			return r.Elements[i+1], true
		}
	}
	return Reply{}, false
}

// Err returns the first error in the reply or its elements, or nil.
func (r Reply) Err() error {
	if r.Kind == '-' || r.Kind == '!' {
		return errors.New(r.Text)
	}
	for _, element := range r.Elements {
		if err := element.Err(); err != nil {
			return err
		}
	}
	return nil
}

// Lines returns the reply's texts, one to a line, without their types.
func (r Reply) Lines() string {
	if r.isAggregate() {
		return r.join(Reply.Lines, "\n")
	}
	return r.Text
}

// String returns the reply on one line: 7, OK, "bulk", nil, true, -ERR text, [an array], {a map},
// ~[a set] or >[a push].
func (r Reply) String() string {
	if r.IsNull() {
		return "nil"
	}
	switch r.Kind {
	case '-', '!':
		return "-" + r.Text
	case '#':
		return strconv.FormatBool(r.Text == "t")
	case '$', '=':
		return strconv.Quote(r.Text)
	case '*':
		return "[" + r.join(Reply.String, " ") + "]"
	case '~', '>':
		return string(r.Kind) + "[" + r.join(Reply.String, " ") + "]"
	case '%':
		return "{" + r.join(Reply.String, " ") + "}"
	}
	return r.Text
}

func (r Reply) join(format func(Reply) string, separator string) string {
	texts := make([]string, len(r.Elements))
	for i, element := range r.Elements {
		texts[i] = format(element)
	}
	return strings.Join(texts, separator)
}
