package rediscli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/resp"
)

// reportCommands answer with lines of text, which are printed as they are, even with --no-raw.
var reportCommands = []string{"info", "cluster info", "cluster nodes", "client info", "client list", "memory doctor", "latency doctor"}

// raw returns the reply as redis-cli prints it into a pipe, without the last newline.
func raw(r resp.Reply) string {
	switch r.Kind {
	case resp.ErrorReply:
		return r.Text + "\n"
	case resp.ArrayReply:
		var lines []string
		for _, element := range r.Elements {
			lines = append(lines, raw(element))
		}
		return strings.Join(lines, "\n")
	}
	return r.Text
}

// formatted returns the reply as redis-cli prints it with --no-raw, without the last newline.
func formatted(r resp.Reply) string {
	switch r.Kind {
	case resp.StatusReply:
		return r.Text
	case resp.ErrorReply:
		return "(error) " + r.Text
	case resp.IntegerReply:
		return "(integer) " + r.Text
	case resp.BulkReply:
		return resp.Quote(r.Text)
	case resp.NullReply:
		return "(nil)"
	}
	if len(r.Elements) == 0 {
		return "(empty array)"
	}
	var lines []string
	for i, element := range r.Elements {
		label := fmt.Sprintf("%*d) ", len(strconv.Itoa(len(r.Elements))), i+1)
		lines = append(lines, label+strings.ReplaceAll(formatted(element), "\n", "\n"+strings.Repeat(" ", len(label))))
	}
	return strings.Join(lines, "\n")
}

// csv returns the reply as redis-cli prints it with --csv, without the newline.
func csv(r resp.Reply) string {
	switch r.Kind {
	case resp.StatusReply, resp.BulkReply:
		return resp.Quote(r.Text)
	case resp.ErrorReply:
		return "ERROR," + resp.Quote(r.Text)
	case resp.IntegerReply:
		return r.Text
	case resp.NullReply:
		return "NULL"
	}
	var fields []string
	for _, element := range r.Elements {
		fields = append(fields, csv(element))
	}
	return strings.Join(fields, ",")
}
