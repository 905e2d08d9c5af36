package config

import (
	"slices"
	"strings"
	"testing"
)

// TestErrorsHideSecrets: the line that an error shows has no password, even where its name is misspelt.
func TestErrorsHideSecrets(t *testing.T) {
	for line, shown := range map[string]string{
		"requirepass a hunter2":          "requirepass (redacted)",
		"PrimaryAuth a hunter2":          "PrimaryAuth (redacted)",
		"requirepas hunter2":             "requirepas (redacted)",
		"require-pass=hunter2":           "require-pass=(redacted)",
		"tls-key-file-pass hunter2":      "tls-key-file-pass (redacted)",
		"tls-auth-clients maybe":         "tls-auth-clients maybe",
		"port x":                         "port x",
		"nosuch":                         "nosuch",
		"--port x\nrequirepass hunter2":  "--port x\nrequirepass (redacted)",
		`user joe on >hunter2 "#ab" ~* `: "user joe on (redacted)",
		"user joe on \">a hunter2":       "user joe on \"(redacted)",
		"user\u00a0joe\u00a0>hunter2":    "user\u00a0joe\u00a0(redacted)",
		"usr joe on >hunter2":            "usr (redacted)",
		">hunter2 ~* +@all":              "(redacted)",
		"; requirepass hunter2":          "(redacted)",
		"r\x00e\x00q\x00 \x00h\x00":      "(redacted)",
		"requirepass\u00a0hunter2":       "requirepass(redacted)",
		"\u00a0requirepass hunter2":      "\u00a0requirepass (redacted)",
		"requirepasshunter2":             "requirepass(redacted)",
		"requirepass:hunter2":            "requirepass(redacted)",
		`"requirepass" a hunter2`:        `"requirepass" (redacted)`,
		"requirpss hunter2":              "requirpss (redacted)",
		"requirepas 1234":                "requirepas (redacted)",
		"port 1 masterauth hunter2":      "port 1 masterauth (redacted)",
		"prot 7000":                      "prot 7000",
	} {
		if got := withoutSecrets(line); got != shown {
			t.Errorf("%s is shown as %s, not %s", line, got, shown)
		}
	}
	for i := range directives {
		d := &directives[i]
		for _, name := range []string{d.name, d.alias, d.later} {
			if d.secret && name != "" && strings.Contains(withoutSecrets(name+" hunter2"), "hunter2") {
				t.Errorf("the value of %s is shown", name)
			}
		}
	}
	for _, args := range [][]string{{"--requirepass", "a", "hunter2"}, {"--requirepas", "hunter2"}, {"--requirepass=hunter2"}, {"-a", "hunter2"}} {
		c := Default()
		if err := c.Load(args, nil); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", args, err)
		}
	}
}

// TestIsSecret: a password is one by any name of its directive, in any case.
func TestIsSecret(t *testing.T) {
	for name, secret := range map[string]bool{
		"requirepass": true, "MASTERAUTH": true, "primaryauth": true, "primaryuser": true, "port": false, "nosuch": false,
	} {
		if IsSecret([]byte(name)) != secret {
			t.Errorf("%s: %v", name, !secret)
		}
	}
}

func TestFindSecrets(t *testing.T) {
	for given, want := range map[string]string{
		"a.conf|--port|7000|--requirepass|pw|--dir|d":     "a.conf|--port|7000|--requirepass|**|--dir|d",
		"--REQUIREPASS pw|--save|--masterauth|--pw":       "--REQUIREPASS **|--save|--masterauth|****",
		"--primaryauth|(redacted)|-":                      "--primaryauth|**********|*",
		"--requirepass|\npw":                              "--requirepass|***",
		"--tls-client-key-file-pass|pw":                   "--tls-client-key-file-pass|**",
		"--user|app|on|>pw|~k|--port|1":                   "--user|app|on|***|**|--port|1",
		"--user app on #0a ~k|--user b on +get":           "--user app on ******|--user b on +get",
		"--port 1\nrequirepass pw":                        "--port 1\nrequirepass **",
		"--\nrequirepass pw":                              "--\nrequirepass **",
		"--rename-command|CONFIG|pw":                      "--rename-command|CONFIG|**",
		"check|--config|--requirepass|pw":                 "check|--config|--requirepass|**",
		"top|--url|redis://host|--json|--requirepass|":    "top|--url|redis://host|--json|--requirepass|",
		"--password-dir|/run/secrets|--aclfile|users.acl": "--password-dir|/run/secrets|--aclfile|users.acl",
	} {
		args := strings.Split(given, "|")
		shown := slices.Clone(args)
		FindSecrets(args, func(arg, start, end int) {
			shown[arg] = shown[arg][:start] + strings.Repeat("*", end-start) + shown[arg][end:]
		})
		if got := strings.Join(shown, "|"); got != want {
			t.Errorf("%q is shown as %q, want %q", given, got, want)
		}
	}
}
