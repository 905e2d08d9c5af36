package config

import (
	"regexp"
	"strings"
)

// redacted stands for a secret in everything that is told.
const redacted = "(redacted)"

// IsSecret reports whether a directive's value is a secret, by any of the directive's names.
func IsSecret(name []byte) bool {
	d := find(string(name))
	return d != nil && d.secret
}

// IsDirective reports whether a name is that of a directive with a value.
func IsDirective(name []byte) bool { return find(string(name)) != nil }

// withoutSecrets returns text of the configuration as it may be shown in an error. It has several lines where an argument has.
func withoutSecrets(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = lineWithoutSecrets(line)
	}
	return strings.Join(lines, "\n")
}

var (
	// firstName matches up to the end of what should be a directive's name.
	firstName = regexp.MustCompile(`^[-"'\pZ\p{Cf}]*([\w-]*)["']?`)
	// beforeSecret matches what a secret follows, anywhere in a line: lines may have run together.
	beforeSecret = regexp.MustCompile(`(?i)(requirepass|(master|primary)(auth|user)|key-file-pass)["']?[ \t=]?|[>\r]`)
	// harmless matches the values that are shown after an unknown name: too short for a password.
	harmless = regexp.MustCompile(`^([ \t=]\d{1,5})?$`)
)

// lineWithoutSecrets cuts a line where a secret may begin.
func lineWithoutSecrets(line string) string {
	end := startOfSecret(line)
	if end == len(line) {
		return line
	}
	return strings.TrimSuffix(line[:end], "\r") + redacted
}

// startOfSecret returns where a secret may begin in a line, or the line's length. The line may have an error, so its words
// may not be what they seem: an unknown name may be a misspelt requirepass, or the rest of a user's line.
func startOfSecret(line string) int {
	match := firstName.FindStringSubmatch(line)
	name, rest := strings.ToLower(match[1]), line[len(match[0]):]
	end := len(line)
	switch {
	case strings.Contains(line, "\x00"), name == "" && rest != "":
		return 0
	case name == "user":
		if i := strings.IndexAny(line, "><#!"); i >= 0 {
			end = i
		}
	case !isDirective(name) && (!harmless.MatchString(rest) || strings.Contains(name, "pas") || strings.Contains(name, "auth")):
		end = len(match[0])
		if rest != "" && strings.ContainsAny(rest[:1], " \t=") {
			end++
		}
	}
	if found := beforeSecret.FindStringIndex(line); found != nil {
		end = min(end, found[1])
	}
	return end
}

// FindSecrets is a cmdline.Finder for the options of a server. It hides an option from its first secret to its end.
// Other arguments, such as a subcommand's, are skipped.
func FindSecrets(args []string, hide func(arg, start, end int)) {
	for i := 0; i < len(args); {
		name := firstName.FindStringSubmatch(args[i])[1]
		if !isOption(args[i]) || !isDirective(name) && !strings.Contains(args[i], "\n") {
			i++
			continue
		}
		option := args[i : i+lineOf(args[i:])]
		start := startOfSecretInOption(strings.Join(option, " "))
		for _, arg := range option {
			if start < len(arg) {
				hide(i, max(0, start), len(arg))
			}
			start -= len(arg) + len(" ")
			i++
		}
	}
}

// beforeNewName matches up to the name that rename-command gives, which serves as a password.
var beforeNewName = regexp.MustCompile(`(?i)^-*rename-command\s+\S+\s+`)

// startOfSecretInOption is startOfSecret for an option, which may have several lines.
func startOfSecretInOption(text string) (start int) {
	for line := range strings.Lines(text) {
		content := strings.TrimSuffix(line, "\n")
		at := startOfSecret(content)
		if before := beforeNewName.FindString(content); before != "" {
			at = min(at, len(before))
		}
		// A password may begin with a line end.
		if at < len(content) || beforeSecret.MatchString(content) {
			return start + at
		}
		start += len(line)
	}
	return start
}
