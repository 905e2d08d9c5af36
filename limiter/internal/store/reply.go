package store

import "slices"

// This file turns replies into what their callers expect.

// maxDepth is how deep the lists in a value may be nested. A slot map has four levels.
const maxDepth = 16

// A decoder reads the elements of a reply in order. One that is missing, or of another kind than expected,
// reads as zero and makes the reply faulty.
type decoder struct {
	rest   []element
	faulty bool
}

func (d *decoder) next() (e element) {
	if len(d.rest) > 0 {
		e, d.rest = d.rest[0], d.rest[1:]
	}
	return e
}

func (d *decoder) expect(k kind) element {
	if e := d.next(); e.kind == k {
		return e
	}
	d.faulty = true
	return element{}
}

func (d *decoder) integer() int64 { return d.expect(integerKind).n }

// list begins a list that must have at least so many elements, and returns how many more it has.
func (d *decoder) list(least int64) (more int64) {
	more = d.expect(listKind).n - least
	d.faulty = d.faulty || more < 0
	return more
}

// skip passes over so many elements with their children.
func (d *decoder) skip(count int64) {
	for count > 0 {
		count += d.next().children() - 1
	}
}

// asError returns the ReplyError that the reply is, or nil.
func (r *reply) asError() error {
	if first := r.elements[0]; first.kind == errorKind {
		return ReplyError(r.text(first))
	}
	return nil
}

// decode fills in the call's integers and limits from its reply.
func (c *Call) decode() error {
	c.integers, c.limits = c.integers[:0], c.limits[:0]
	if err := c.reply.asError(); err != nil {
		return err
	}
	if c.Policy {
		return c.decodePolicyReply()
	}
	for _, e := range c.reply.elements {
		if e.kind == integerKind {
			c.integers = append(c.integers, e.n)
		} else if e.kind != listKind {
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

func (r *reply) asValue() (value, error) {
	if err := r.asError(); err != nil {
		return value{}, err
	}
	d := decoder{rest: r.elements}
	if v := d.value(r, 0); !d.faulty {
		return v, nil
	}
	return value{}, errReply
}

func (d *decoder) value(r *reply, depth int) value {
	e := d.next()
	v := value{kind: e.kind}
	switch e.kind {
	case integerKind:
		v.integer = e.n
	case textKind:
		v.text = string(r.text(e))
	case listKind:
		d.faulty = d.faulty || depth == maxDepth
		for count := e.n; count > 0 && !d.faulty; count-- {
			v.elements = append(v.elements, d.value(r, depth+1))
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
