package config

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// This file finds the lines of a file however an editor has saved it, and explains the errors whose
// cause cannot be seen.

// commentsStandAlone explains a # after a value. It cannot begin a comment there, because it may
// begin a password, a password's hash or a name.
const commentsStandAlone = "a comment needs a line of its own"

// linesOf splits a file into lines. Redis takes a CR without LF for a space, so a comment that ends
// in one hides the directives after it. Here it ends a line, except where that would change the
// meaning of a valid file: within quotes, between a directive's words, or inside a comment.
func linesOf(content string) iter.Seq[textfile.Line] {
	onlyCR := !strings.Contains(strings.TrimRight(content, "\r\n"), "\n")
	return textfile.Lines(content, func(parts []string) bool {
		first, err := splitLine(strings.TrimSpace(parts[0]))
		if err != nil || len(first) == 1 {
			return false
		}
		return onlyCR && len(first) == 0 || slices.ContainsFunc(parts[1:], beginsLine)
	})
}

// beginsLine says whether text looks like a comment, or like a directive with a value.
func beginsLine(text string) bool {
	words := textfile.Fields(text)
	return len(words) > 0 && words[0] == "#" || len(words) > 1 && isDirective(words[0])
}

// isDirective says whether a line may begin with the name.
func isDirective(name string) bool {
	return find(name) != nil || slices.Contains([]string{"include", "loadmodule", "user", "rename-command"}, strings.ToLower(name))
}

// BeginsWithDirective reports whether a file's first line, apart from comments, is one of a server's configuration.
func BeginsWithDirective(content string) bool {
	decoded, _ := textfile.Decode(content) // what is no text has no lines
	for line := range linesOf(decoded) {
		if words := strings.Fields(line.Trimmed()); len(words) > 0 && words[0][0] != '#' {
			return isDirective(words[0])
		}
	}
	return false
}

// explain adds the likely cause to the error of a line, where the line does not show it.
func explain(err error, line textfile.Line) error {
	words := textfile.Fields(line.Text)
	comment := slices.IndexFunc(words, beginsComment)
	switch invisible, stray := textfile.Invisible(line.Text), textfile.StrayByte(line.Text); {
	case invisible != "":
		return fmt.Errorf("%w; the line has %s", err, invisible)
	case comment > 0:
		return fmt.Errorf("%w; %s", err, commentsStandAlone)
	case len(words) > 0 && (strings.HasPrefix(words[0], ";") || strings.HasPrefix(words[0], "//")):
		return fmt.Errorf("%w; a comment begins with #", err)
	case stray != "":
		return fmt.Errorf("%w; the line has %s", err, stray)
	}
	return err
}

func beginsComment(word string) bool { return strings.HasPrefix(word, "#") }

// maxInvisibleWarnings is how many lines get a warning. One editor's mistake can touch every line.
const maxInvisibleWarnings = 100

// warnOfInvisible warns of an invisible character in a directive. It may be meant, as part of a
// password, but more often it was pasted in with one. In a comment only a CR matters.
func (r *reader) warnOfInvisible(line textfile.Line, source Source) {
	invisible, warning := textfile.Invisible(strings.TrimLeft(line.Text, "\r")), ""
	switch text := line.Trimmed(); {
	case beginsComment(text) && strings.Contains(text, "\r"):
		warning = "the comment has a carriage return (CR), and includes what follows it"
	case !beginsComment(text) && invisible != "":
		warning = "the line has " + invisible + ", which may have become part of a value"
	default:
		return
	}
	switch r.invisibles++; {
	case r.invisibles <= maxInvisibleWarnings:
		r.config.Warnings = append(r.config.Warnings, fmt.Sprintf("Reading %s: %s", source, warning))
	case r.invisibles == maxInvisibleWarnings+1:
		r.config.Warnings = append(r.config.Warnings, "Further lines with invisible characters are not shown")
	}
}

// warnOfQuotes warns of secrets whose quotes the syntax has not removed, such as typographic ones.
// The quotes stay, because clients may already log in with them.
func (r *reader) warnOfQuotes() {
	for _, d := range r.given {
		if d.secret && textfile.InQuotes(d.get(r.config)) {
			r.config.Warnings = append(r.config.Warnings, d.as+" begins and ends with quotes, which are part of its value")
		}
	}
	for _, line := range r.config.Users {
		if slices.ContainsFunc(line.Words[2:], textfile.AddsQuotedPassword) {
			warning := fmt.Sprintf("Reading %s: a password begins and ends with quotes, which are part of it", line.Source)
			r.config.Warnings = append(r.config.Warnings, warning)
		}
	}
}
