package command

import (
	"regexp"
	"strings"
)

// This file has the notation for commands' arguments in their rows, from which COMMAND DOCS and HELP are generated. It is the
// notation of Redis's usage lines, plus names for what those leave unnamed:
//
//	seconds                     a word, whose type follows from its name
//	[pattern] channel...        one that may be missing, one that may be repeated
//	[REPLACE] get=GET           a keyword; its name is that in lower case unless another is given
//	[MATCH pattern]             a word after a keyword; with ... after the bracket both are repeated
//	condition=NX|XX             one of several
//	key_value={key value}...    several words that go together
//	id=TYPE (NORMAL|MASTER)     where one of several is part of something, it is in parentheses

// Types of arguments, by Redis's names. Words that are not plain strings have other types too: see argumentTypes.
const (
	TypeWord    = "string"
	TypeKey     = "key"
	TypeKeyword = "pure-token"
	TypeOneOf   = "oneof"
	TypeBlock   = "block"
)

// argumentTypes has the types of the words that are not plain strings, by name. A name means the same in all commands.
var argumentTypes = map[string]string{
	"key": TypeKey, "identity": TypeKey, "caller": TypeKey, "newkey": TypeKey, "source": TypeKey, "destination": TypeKey, "pattern": "pattern",
	"unix-time-seconds": "unix-time", "unix-time-milliseconds": "unix-time",
	"max_burst": "integer", "count": "integer", "period": "integer", "period_ms": "integer", "quantity": "integer",
	"limit": "integer", "ttl_ms": "integer", "max_wait_ms": "integer", "age_ms": "integer", "cost": "integer",
	"increment": "integer", "decrement": "integer", "integer": "integer", "float": "double",
	"seconds": "integer", "milliseconds": "integer", "ttl": "integer", "timeout": "integer", "frequency": "integer",
	"start": "integer", "end": "integer", "cursor": "integer", "numkeys": "integer", "numreplicas": "integer", "numlocal": "integer", "offset": "integer",
	"port": "integer", "index": "integer", "index1": "integer", "index2": "integer", "db": "integer", "destination-db": "integer",
	"client-id": "integer", "protover": "integer", "version": "integer", "bits": "integer",
	"slot": "integer", "start-slot": "integer", "end-slot": "integer", "config-epoch": "integer", "cluster_bus_port": "integer",
}

// An Argument is one of a command's arguments, as COMMAND DOCS shows it.
type Argument struct {
	Name, Type    string
	Token         string // the keyword that it is, or that precedes it; else empty
	Optional      bool
	Multiple      bool
	MultipleToken bool       // the token is repeated too
	Parts         []Argument // of TypeOneOf and TypeBlock
}

var (
	namedArgument = regexp.MustCompile(`^([a-z0-9_-]+)=(.*)$`)
	keyword       = regexp.MustCompile(`^([A-Z][A-Z0-9]*)(?: (.*))?$`)
)

// parseArgument reads one argument in the notation.
func parseArgument(text string) (a Argument) {
	repeatsAll := false
	if inner, isOptional := strings.CutPrefix(text, "["); isOptional {
		text, repeatsAll = strings.CutSuffix(inner, "]...")
		if !repeatsAll {
			text = strings.TrimSuffix(inner, "]")
		}
		a.Optional, a.Multiple = true, repeatsAll
	}
	if named := namedArgument.FindStringSubmatch(text); named != nil {
		a.Name, text = named[1], named[2]
	}
	if choices := splitOutside(text, '|'); len(choices) > 1 {
		a.Type, a.Parts = TypeOneOf, arguments(choices...)
		return a
	}
	if once, isMultiple := strings.CutSuffix(text, "..."); isMultiple {
		a.Multiple, text = true, once
	}
	if found := keyword.FindStringSubmatch(text); found != nil {
		a.Token, text = found[1], found[2]
		a.MultipleToken = repeatsAll // without a token, this flag crashes redis-cli
	}
	switch {
	case text == "":
		a.Type = TypeKeyword
		if a.Name == "" {
			a.Name = strings.ToLower(a.Token)
		}
	case text[0] == '(':
		a.Type, a.Parts = TypeOneOf, arguments(splitOutside(text[1:len(text)-1], '|')...)
	case text[0] == '{':
		a.Type, a.Parts = TypeBlock, arguments(splitOutside(text[1:len(text)-1], ' ')...)
	default:
		a.Name, a.Type = text, TypeWord
		if kind, isOther := argumentTypes[text]; isOther {
			a.Type = kind
		}
	}
	return a
}

// arguments reads several arguments in the notation.
func arguments(notations ...string) (all []Argument) {
	for _, text := range notations {
		all = append(all, parseArgument(text))
	}
	return all
}

// splitOutside splits a text at a separator that is outside all brackets.
func splitOutside(text string, separator rune) (parts []string) {
	depth, start := 0, 0
	for i, r := range text {
		switch {
		case strings.ContainsRune("[({", r):
			depth++
		case strings.ContainsRune("])}", r):
			depth--
		case r == separator && depth == 0:
			parts, start = append(parts, text[start:i]), i+1
		}
	}
	return append(parts, text[start:])
}

// Usage returns the argument as it appears in a line of HELP.
func (a *Argument) Usage() string {
	var parts []string
	for i := range a.Parts {
		parts = append(parts, a.Parts[i].Usage())
	}
	text := "<" + a.Name + ">"
	switch a.Type {
	case TypeKeyword:
		text = ""
	case TypeBlock:
		text = strings.Join(parts, " ")
	case TypeOneOf:
		text = strings.Join(parts, "|")
		if !a.Optional || a.Token != "" {
			text = "(" + text + ")"
		}
	}
	switch {
	case !a.Multiple, a.MultipleToken:
	case a.Type == TypeOneOf:
		text += " ..." // any of them, again and again
	default:
		text += " [" + text + " ...]"
	}
	text = strings.TrimSpace(a.Token + " " + text)
	if a.MultipleToken {
		text += " [" + text + " ...]"
	}
	if a.Optional {
		return "[" + text + "]"
	}
	return text
}
