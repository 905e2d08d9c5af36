package respclient

import (
	"bufio"
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// Read reads one reply of any type, with all that is nested in it.
func Read(in *bufio.Reader) (Reply, error) {
	line, size, count, err := readHeader(in)
	if err != nil {
		return Reply{}, err
	}
	r := Reply{Kind: line[0]}
	var raw strings.Builder
	raw.Grow(len(line) + size + 8*count)
	raw.Write(line)
	for left := size; left > 0; {
		chunk, err := in.Peek(min(left, in.Size()))
		if err != nil {
			return Reply{}, err
		}
		raw.Write(chunk)
		n, _ := in.Discard(len(chunk)) // cannot fail after Peek
		left -= n
	}
	r.Elements = make([]Reply, count)
	for i := range r.Elements {
		if r.Elements[i], err = Read(in); err != nil {
			return Reply{}, err
		}
		raw.WriteString(r.Elements[i].Raw)
	}
	r.Raw = raw.String()
	body, terminated := strings.CutSuffix(r.Raw, "\r\n")
	switch {
	case !terminated:
		return Reply{}, fmt.Errorf("not a reply: %.200q", r.Raw)
	case size > 0:
		r.Text = body[len(line):]
	case !r.IsNull() && !r.isAggregate():
		r.Text = body[1:]
	}
	return r, nil
}

// Skip discards one reply without allocating, for clients that must keep a server busy.
func Skip(in *bufio.Reader) error {
	for left := 1; left > 0; left-- {
		_, size, count, err := readHeader(in)
		if err != nil {
			return err
		}
		if _, err := in.Discard(size); err != nil {
			return err
		}
		left += count
	}
	return nil
}

// readHeader reads the first line of a reply, which is valid until the next read. The rest of the
// reply is size bytes or count replies.
func readHeader(in *bufio.Reader) (line []byte, size, count int, err error) {
	line, err = in.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		start := bytes.Clone(line)
		line, err = in.ReadBytes('\n')
		line = append(start, line...)
	}
	if err != nil {
		return nil, 0, 0, err
	}
	switch line[0] {
	case '+', '-', ':', ',', '#', '_', '(':
		return line, 0, 0, nil
	}
	if n, err := strconv.Atoi(string(bytes.TrimSuffix(line[1:], []byte("\r\n")))); err == nil {
		switch kind := line[0]; {
		case n == -1 && (kind == '$' || kind == '*'):
			return line, 0, 0, nil
		case n >= 0 && (kind == '$' || kind == '=' || kind == '!'):
			return line, n + len("\r\n"), 0, nil
		case n >= 0 && (kind == '*' || kind == '~' || kind == '>'):
			return line, 0, n, nil
		case n >= 0 && kind == '%':
			return line, 0, 2 * n, nil
		}
	}
	return nil, 0, 0, fmt.Errorf("not a reply: %.200q", line)
}
