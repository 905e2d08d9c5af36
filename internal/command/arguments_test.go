package command

import "testing"

// TestUsage: HELP shows arguments in the form of Redis's usage lines.
func TestUsage(t *testing.T) {
	for notation, want := range map[string]string{
		"key":                             "<key>",
		"[arg...]":                        "[<arg> [<arg> ...]]",
		"[arg]...":                        "[<arg> [<arg> ...]]",
		"[REPLACE]":                       "[REPLACE]",
		"[MATCH pattern]":                 "[MATCH <pattern>]",
		"[PREFIX prefix]...":              "[PREFIX <prefix> [PREFIX <prefix> ...]]",
		"status=ON|OFF":                   "(ON|OFF)",
		"[condition=NX|XX]":               "[NX|XX]",
		"[expiration=EX seconds|PERSIST]": "[EX <seconds>|PERSIST]",
		"key_value={key value}...":        "<key> <value> [<key> <value> ...]",
		"[id=TYPE (NORMAL|PUBSUB)]":       "[TYPE (NORMAL|PUBSUB)]",
		"[id=ID {client-id...}]":          "[ID <client-id> [<client-id> ...]]",
		"filter=ip:port|new=([ID client-id]|[USER username])...": "(<ip:port>|([ID <client-id>]|[USER <username>]) ...)",
	} {
		argument := parseArgument(notation)
		if got := argument.Usage(); got != want {
			t.Errorf("%s: %s, want %s", notation, got, want)
		}
	}
}

// TestOnlyTokensAreRepeated: redis-cli reads all of COMMAND DOCS before its first prompt, and current
// versions crash on the flag multiple_token without a token.
func TestOnlyTokensAreRepeated(t *testing.T) {
	var check func(command string, all []Argument)
	check = func(command string, all []Argument) {
		for _, a := range all {
			if a.Token == "" && (a.MultipleToken || a.Type == TypeKeyword) {
				t.Errorf("%s: %s has no token", command, a.Name)
			}
			check(command, a.Parts)
		}
	}
	for _, c := range All() {
		check(c.FullName(), c.Arguments)
	}
}
