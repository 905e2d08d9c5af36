package container

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

func TestEnvironment(t *testing.T) {
	// In a row, | separates variables, arguments and the parts of what is wanted.
	for _, row := range []struct{ env, command, want string }{
		{"VALKEY_EXTRA_FLAGS=--appendonly yes  --timeout 1", "", "appendonly=yes;|timeout=1;|Applied the environment variable VALKEY_EXTRA_FLAGS"},
		{"VALKEY_EXTRA_FLAGS=--timeout 1", "--timeout|2", "timeout=1;"},
		{"VALKEY_EXTRA_FLAGS=--timeout 1", "own.conf|-", "timeout=1;|maxclients=7;|requirepass=own;"},
		{"REDIS_ARGS=--timeout 1 --maxclients 9", "-|--timeout|2", "timeout=2;|maxclients=9;"},
		{`REDIS_ARGS=--requirepass x --save "" --bind 127.0.0.1`, "", "requirepass=x;|save=;|bind=127.0.0.1;"},
		{"REDIS_EXTRA_FLAGS=--timeout 1", "", "timeout=1;|bind=* -::*;"},
		{"REDIS_ARGS=--user app on", "--user|app|on", "users=1;"},
		{`REDIS_ARGS=--user app on --requirepass "x"`, "--user app on|--requirepass|x", "users=1;|requirepass=x;"},
		{"REDIS_ARGS=own.conf", "own.conf", "requirepass=own;"},
		{"REDIS_ARGS=--timeout 1", "--timeout|10", "timeout=10;|Applied"},
		{"REDIS_ARGS=--loadmodule /m/rejson.so", "", "variable REDIS_ARGS: |has no modules"},
		{"VALKEY_EXTRA_FLAGS=--requirepas hunter2", "", "variable VALKEY_EXTRA_FLAGS: |Bad directive"},
		{"REDIS_ARGS=-a hunter2", "", "variable REDIS_ARGS: want only options"},

		{"REDIS_PASSWORD=a b|REDIS_PORT_NUMBER=7000|REDIS_AOF_ENABLED=no", "", "requirepass=a b;|port=7000;|appendonly=no;|protected-mode=yes;"},
		{"VALKEY_PASSWORD_FILE=password|VALKEY_RDB_POLICY=900#1 600#5", "", "requirepass=filed;|save=900 1 600 5;"},
		{"REDIS_RDB_POLICY_DISABLED=yes|ALLOW_EMPTY_PASSWORD=yes", "", "save=;|appendonly=yes;|protected-mode=no;"},
		{"REDIS_DISABLE_COMMANDS=FLUSHDB,FLUSHALL|REDIS_ALLOW_REMOTE_CONNECTIONS=no", "", "renames=2;|bind=127.0.0.1;"},
		{"REDIS_OVERRIDES_FILE=own.conf|REDIS_PASSWORD=hunter2", "", "requirepass=own;|ignores REDIS_PASSWORD"},
		{"REDIS_ACLFILE=users.acl|REDIS_PASSWORD=x", "", "aclfile=users.acl;|requirepass=x;"},
		{"REDIS_ACLFILE=users.acl|REDIS_PASSWORD=x|REDIS_USER=app", "", "requirepass=;|ignores REDIS_PASSWORD"},
		{"REDIS_PASSWORD_FILE=missing", "", "variable REDIS_PASSWORD_FILE: "},
		{"REDIS_PASSWORD_FILE=default.conf", "", "REDIS_PASSWORD_FILE names an empty file"},
		{"REDIS_PASSWORD_FILE=large", "", "variable REDIS_PASSWORD_FILE: |larger than"},
		{"REDIS_PORT_NUMBER=many", "", "variable REDIS_PORT_NUMBER: "},
		{"REDIS_REPLICATION_MODE=slave", "", "variable REDIS_REPLICATION_MODE: |--replicaof"},
		{"REDIS_TLS_ENABLED=yes|REDIS_TLS_CERT_FILE=crt", "", "variable REDIS_TLS_ENABLED: |--tls-port"},

		// These are not meant for the server.
		{"REDIS_PORT=tcp://10.0.0.1:6379|REDIS_SERVICE_HOST=10.0.0.1|REDIS_MASTER_PORT=tcp://10.0.0.2:6379|REDIS_TLS_PORT=tcp://10.0.0.3:1", "", "port=6379;"},
		{"REDIS_TLS_ENABLED=true|REDIS_REPLICATION_MODE=master|REDIS_ARGS= |REDIS_PASSWORD=", "", "requirepass=;"},
		{"REDIS_PASSWORD=hunter2|REDIS_REPLICATION_MODE=slave|REDIS_PORT_NUMBER=1", "--requirepass|x", "requirepass=x;|port=6379;|warnings=[];"},
		{"REDIS_PASSWORD_FILE=missing", "--timeout|1", "requirepass=;|it ignores REDIS_PASSWORD_FILE"},
	} {
		t.Run(row.env, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for name, content := range map[string]string{
				"default.conf": "", "own.conf": "requirepass own\n", "password": "filed\n", "large": strings.Repeat("x", maxValueBytes+1),
			} {
				if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for _, variable := range os.Environ() {
				if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "REDIS_") || strings.HasPrefix(name, "VALKEY_") {
					t.Setenv(name, "")
				}
			}
			for variable := range strings.SplitSeq(row.env, "|") {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			c := config.Default()
			command := strings.FieldsFunc(row.command, func(r rune) bool { return r == '|' })
			err := load(&c, command, strings.NewReader("maxclients 7\n"), "default.conf")
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprintf("%v;warnings=%v;users=%d;renames=%d;", c.Notes, c.Warnings, len(c.Users), len(c.Renames))
				for _, value := range c.Get("appendonly", "timeout", "maxclients", "requirepass", "save", "bind", "port", "protected-mode", "aclfile") {
					got += value.Name + "=" + value.Text + ";"
				}
			}
			for want := range strings.SplitSeq(row.want, "|") {
				if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
					t.Errorf("with the command %q, got %s\nwant %s, and no password", command, got, want)
				}
			}
		})
	}
}
