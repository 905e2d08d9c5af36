package container

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// This file reads the variables of Bitnami's images, which hold one setting each. Like those images, it leaves them alone
// in a container that has a command: such a container often has them for that command, or shares them with an
// application. No name here is one that Kubernetes makes of a service, such as REDIS_PORT or REDIS_MASTER_PORT.

// maxValueBytes is the size of the largest file that stands for a variable. Linux allows a variable as much.
const maxValueBytes = 128 << 10

// A variable is one of Bitnami's. Its value is empty if it is not set.
type variable struct{ name, value string }

// variables reads them, and keeps the first error.
type variables struct{ err error }

// get returns REDIS_suffix, or else VALKEY_suffix. Each may also be the content of the file that its name with _FILE names.
func (vs *variables) get(suffix string) variable {
	for _, name := range []string{"REDIS_" + suffix, "VALKEY_" + suffix} {
		if path := os.Getenv(name + "_FILE"); path != "" {
			content, err := bounded.ReadFile(path, maxValueBytes)
			if err != nil {
				vs.fail(name+"_FILE", Explain(err))
			}
			return variable{name + "_FILE", strings.TrimRight(string(content), "\n")}
		}
		if value := os.Getenv(name); value != "" {
			return variable{name, value}
		}
	}
	return variable{}
}

func (vs *variables) fail(name string, err error) {
	vs.err = cmp.Or(vs.err, fmt.Errorf("the environment variable %s: %w", name, err))
}

// refuse is for a feature whose variables this image does not translate.
func (vs *variables) refuse(v variable, options string) {
	vs.fail(v.name, fmt.Errorf("this image does not apply it: remove it, and give the server %s", options))
}

func (v variable) isYes() bool {
	return v.value == "1" || strings.EqualFold(v.value, "yes") || strings.EqualFold(v.value, "true")
}

func (v variable) isNo() bool { return v.value != "" && !v.isYes() }

// bitnamiSettings returns all but the password, which applyPassword adds.
func bitnamiSettings() (settings []setting, err error) {
	var vs variables
	add := func(v variable, options ...string) {
		if v.value != "" {
			settings = append(settings, setting{v.name, options})
		}
	}
	for _, plain := range [][2]string{{"PORT_NUMBER", "--port"}, {"DATA_DIR", "--dir"}, {"ACLFILE", "--aclfile"}} {
		v := vs.get(plain[0])
		add(v, plain[1], v.value)
	}
	if v := vs.get("ALLOW_REMOTE_CONNECTIONS"); v.isNo() {
		add(v, "--bind", "127.0.0.1")
	}
	if v := (variable{"ALLOW_EMPTY_PASSWORD", os.Getenv("ALLOW_EMPTY_PASSWORD")}); v.isYes() {
		add(v, "--protected-mode", "no")
	}
	policy := vs.get("RDB_POLICY") // such as 900#1 600#5
	add(policy, "--save", strings.ReplaceAll(policy.value, "#", " "))
	if v := vs.get("RDB_POLICY_DISABLED"); v.isYes() {
		add(v, "--save", "", "--appendonly", "yes") // Bitnami's AOF stays on, but here save "" alone turns it off
	}
	if v := vs.get("AOF_ENABLED"); v.isYes() {
		add(v, "--appendonly", "yes")
	} else {
		add(v, "--appendonly", "no")
	}
	var renames []string
	disabled := vs.get("DISABLE_COMMANDS")
	for _, name := range strings.Fields(strings.ReplaceAll(disabled.value, ",", " ")) {
		renames = append(renames, "--rename-command", name, "")
	}
	if len(renames) > 0 {
		add(disabled, renames...)
	}
	overrides := vs.get("OVERRIDES_FILE")
	add(overrides, "--include", overrides.value)

	if v := vs.get("REPLICATION_MODE"); v.value == "slave" || v.value == "replica" {
		vs.refuse(v, "--replicaof HOST PORT, and --masterauth if the master has a password")
	}
	// Without a certificate, the variable is an application's.
	if v := vs.get("TLS_ENABLED"); v.isYes() && vs.get("TLS_CERT_FILE").value != "" {
		vs.refuse(v, "--tls-port and the other options in docs/operate/security.md")
	}
	return settings, vs.err
}

// applyPassword gives the default user the environment's password, unless the container has a command or the
// configuration has passwords of its own. It warns of a password that it leaves unused.
func applyPassword(c *config.Config, command []string) error {
	var vs variables
	v := cmp.Or(vs.get("REQUIREPASS"), vs.get("PASSWORD"))
	// Beside REDIS_ACLFILE, the password is that of the user in REDIS_USER.
	isForACLFile := vs.get("ACLFILE").value != "" && cmp.Or(vs.get("USER").value, "default") == "default"
	hasOwn := c.RequirePass != "" || c.PasswordDir != "" || len(c.Users) > 0 || (c.ACLFile != "" && !isForACLFile)
	switch {
	case v.name == "":
	case len(command) > 0 && !hasOwn:
		c.Warnings = append(c.Warnings, "The server has no password: it ignores "+v.name+" if the container has a command. Add --requirepass to that command")
	case len(command) > 0: // which probably has used the variable
	case hasOwn && v.value != c.RequirePass:
		c.Warnings = append(c.Warnings, "The server ignores "+v.name+", because its configuration or ACL file sets the users' passwords")
	case vs.err != nil:
		return vs.err
	case v.value == "":
		return fmt.Errorf("the environment variable %s names an empty file", v.name)
	default:
		c.RequirePass = v.value
		c.Notes = append(c.Notes, "Applied the environment variable "+v.name)
	}
	return nil
}
