package store

import "slices"

// This file decodes whole replies, which a replyBuffer has found well-formed.

// maxDepth is how deep the lists in a value may be nested. A slot map has four levels.
const maxDepth = 16

// A decoder reads the elements of a reply in order. One that is missing, or of another kind than expected,
// reads as zero and makes the reply faulty.
type decoder struct {
	rest   []byte
	faulty bool
	element
}

func (d *decoder) next() { d.rest = d.rest[d.parse(d.rest):] }

func (d *decoder) expect(k kind) {
	if d.next(); d.kind != k {
		d.faulty, d.element = true, element{}
	}
}

func (d *decoder) integer() int64 {
	d.expect(integerKind)
	return d.n
}

// list begins a list that must have at least so many elements, and returns how many more it has.
func (d *decoder) list(least int64) (more int64) {
	if d.expect(listKind); d.n < least {
		d.faulty = true
	}
	return d.n - least
}

// skip passes over so many elements with their children.
func (d *decoder) skip(count int64) {
	for ; count > 0 && !d.faulty; count += d.children() - 1 {
		d.next()
	}
}

// errorIn returns the ReplyError that a reply is, or nil.
func errorIn(reply []byte) error {
	if reply[0] != '-' && reply[0] != '!' {
		return nil
	}
	var e element
	e.parse(reply)
	return ReplyError(e.text)
}

// decode fills in the call's integers and limits from its reply.
func (c *Call) decode() error {
	c.integers, c.limits = c.integers[:0], c.limits[:0]
	if err := errorIn(c.reply); err != nil {
		return err
	}
	d := decoder{rest: c.reply}
	if c.Policy {
		return c.decodePolicyReply(&d)
	}
	for len(d.rest) > 0 {
		if d.next(); d.kind == integerKind {
			c.integers = append(c.integers, d.n)
		} else if d.kind != listKind {
			return errReply
		}
	}
	return nil
}

// A value is the reply to a command about the store itself, such as HELLO, or a part of that.
type value struct {
	kind     kind
	integer  int64
	text     string
	elements []value
}

func valueOf(reply []byte) (value, error) {
	if err := errorIn(reply); err != nil {
		return value{}, err
	}
	d := decoder{rest: reply}
	if v := d.value(0); !d.faulty {
		return v, nil
	}
	return value{}, errReply
}

func (d *decoder) value(depth int) (v value) {
	d.next()
	switch v.kind = d.kind; v.kind {
	case integerKind:
		v.integer = d.n
	case textKind:
		v.text = string(d.text)
	case listKind:
		d.faulty = d.faulty || depth == maxDepth
		for count := d.n; count > 0 && !d.faulty; count-- {
			v.elements = append(v.elements, d.value(depth+1))
		}
	}
	return v
}

// field returns a value of a map, or the zero value if there is none.
func (v value) field(key string) value {
	for pair := range slices.Chunk(v.elements, 2) {
		if len(pair) == 2 && pair[0].text == key {
			return pair[1]
		}
	}
	return value{}
}
