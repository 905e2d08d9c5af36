package compat_test

import (
	"bufio"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/respclient"
)

type reply = respclient.Reply

var encode = respclient.Encode

// readReply reads one reply and returns it as Reply.String does.
func readReply(in *bufio.Reader) (string, error) {
	reply, err := respclient.Read(in)
	return reply.String(), err
}

// wireForm returns the bytes of a reply on one line: "*2 :1 $3 abc".
func wireForm(r reply) string {
	quoted := strconv.Quote(strings.TrimSuffix(strings.ReplaceAll(r.Raw, "\r\n", " "), " "))
	return quoted[1 : len(quoted)-1]
}

// sortedElements returns the bytes of a reply's elements in a fixed order.
func sortedElements(r reply) []string {
	elements := make([]string, len(r.Elements))
	for i, element := range r.Elements {
		elements[i] = element.Raw
	}
	slices.Sort(elements)
	return elements
}
