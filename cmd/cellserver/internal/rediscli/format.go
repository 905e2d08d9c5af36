package rediscli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/quoted"
)

// reportCommands answer with lines of text, which are printed as they are, even with --no-raw.
var reportCommands = []string{"info", "cluster info", "cluster nodes", "client info", "client list", "memory doctor", "latency doctor"}

// raw returns the reply as redis-cli prints it into a pipe, without the last newline.
func (r reply) raw() string {
	switch r.kind {
	case errorReply:
		return r.text + "\n"
	case arrayReply:
		var lines []string
		for _, element := range r.elements {
			lines = append(lines, element.raw())
		}
		return strings.Join(lines, "\n")
	}
	return r.text
}

// formatted returns the reply as redis-cli prints it with --no-raw, without the last newline.
func (r reply) formatted() string {
	switch r.kind {
	case statusReply:
		return r.text
	case errorReply:
		return "(error) " + r.text
	case integerReply:
		return "(integer) " + r.text
	case bulkReply:
		return quote(r.text)
	case nullReply:
		return "(nil)"
	}
	if len(r.elements) == 0 {
		return "(empty array)"
	}
	var lines []string
	for i, element := range r.elements {
		label := fmt.Sprintf("%*d) ", len(strconv.Itoa(len(r.elements))), i+1)
		lines = append(lines, label+strings.ReplaceAll(element.formatted(), "\n", "\n"+strings.Repeat(" ", len(label))))
	}
	return strings.Join(lines, "\n")
}

// csv returns the reply as redis-cli prints it with --csv, without the newline.
func (r reply) csv() string {
	switch r.kind {
	case statusReply, bulkReply:
		return quote(r.text)
	case errorReply:
		return "ERROR," + quote(r.text)
	case integerReply:
		return r.text
	case nullReply:
		return "NULL"
	}
	var fields []string
	for _, element := range r.elements {
		fields = append(fields, element.csv())
	}
	return strings.Join(fields, ",")
}

func quote(text string) string { return string(quoted.Append(nil, []byte(text))) }
