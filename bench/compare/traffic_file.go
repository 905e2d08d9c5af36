package main

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/resp"
)

// trafficFile has the rows of a folder that -traffic names. The one in bench/traffic explains the format.
const trafficFile = "rows.txt"

// trafficKeys is the number of callers of a row that does not say.
const trafficKeys = 100_000

// A trafficRow is what a client sends for one call, and what must exist before.
type trafficRow struct {
	name    string
	keys    int
	scripts []string
	first   [][]string // commands for each caller
	traffic loadgen.Traffic
}

func readTraffic(folder fs.FS) (rows []*trafficRow, err error) {
	text, err := fs.ReadFile(folder, trafficFile)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		switch line = strings.TrimSpace(line); {
		case strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "["):
			rows = append(rows, &trafficRow{name: strings.Trim(line, "[]"), keys: trafficKeys, traffic: loadgen.Traffic{nil}})
		case len(rows) > 0:
			err = rows[len(rows)-1].add(folder, line)
		case line != "":
			err = errors.New("the line is before the first [row]")
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", trafficFile, i+1, err)
		}
	}
	for _, row := range rows {
		if row.traffic = slices.DeleteFunc(row.traffic, func(trip [][]string) bool { return trip == nil }); len(row.traffic) == 0 {
			return nil, fmt.Errorf("%s: row %s has no command", trafficFile, row.name)
		}
	}
	return rows, nil
}

func (r *trafficRow) add(folder fs.FS, line string) (err error) {
	if line == "" {
		r.traffic = append(r.traffic, nil)
		return nil
	}
	if count, ok := strings.CutPrefix(line, "callers: "); ok {
		r.keys, err = parseCount(count)
		return err
	}
	commands := &r.traffic[len(r.traffic)-1]
	line, isFirst := strings.CutPrefix(line, "first: ")
	if isFirst {
		commands = &r.first
	}
	words, err := r.command(folder, line)
	*commands = append(*commands, words)
	return err
}

// command splits a line into words, and replaces those that begin with @.
func (r *trafficRow) command(folder fs.FS, line string) (words []string, err error) {
	split, err := resp.SplitArgs([]byte(line), nil)
	for _, word := range split {
		name, isSpecial := strings.CutPrefix(string(word), "@")
		length, notNumber := strconv.ParseUint(name, 10, 24)
		switch {
		case isSpecial && notNumber == nil:
			word = []byte(strings.Repeat("x", int(length)))
		case isSpecial && strings.HasSuffix(name, ".lua"):
			if word, err = fs.ReadFile(folder, name); err != nil {
				return nil, err
			}
			r.scripts = append(r.scripts, string(word))
			if strings.EqualFold(string(split[0]), "EVALSHA") {
				word = fmt.Appendf(nil, "%x", sha1.Sum(word))
			}
		}
		words = append(words, string(word))
	}
	return words, err
}
