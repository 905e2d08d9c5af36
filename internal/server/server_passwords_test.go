package server

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/aclcmd"
)

// A passwordSetup is a folder with a configuration, which a test starts, edits and starts again.
type passwordSetup struct {
	t        *testing.T
	folder   string
	options  []string
	warnings []string // of the last check
}

// newPasswordSetup writes main.conf and the other files. In them, HASH_A stands for the hash of the password a.
func newPasswordSetup(t *testing.T, conf, aclFile string, passwordFiles map[string]string, options string) *passwordSetup {
	hashes := strings.NewReplacer("HASH_A", "#"+acl.Hash("a"), "HASH_B", "#"+acl.Hash("b"))
	p := &passwordSetup{t: t, folder: writeFiles(t, map[string]string{
		"main.conf": hashes.Replace(conf) + "\n", "users.acl": hashes.Replace(aclFile), "secret.conf": "requirepass a\n",
	}), options: strings.Fields(hashes.Replace(options))}
	if aclFile != "" {
		p.options = append(p.options, "--aclfile", filepath.Join(p.folder, "users.acl"))
	}
	if passwordFiles != nil {
		if err := os.Rename(writeFiles(t, passwordFiles), filepath.Join(p.folder, "passwords")); err != nil {
			t.Fatal(err)
		}
		p.options = append(p.options, "--password-dir", filepath.Join(p.folder, "passwords"))
	}
	return p
}

func (p *passwordSetup) load(c *Config) error {
	return c.Load(append([]string{filepath.Join(p.folder, "main.conf"), "--port", strconv.Itoa(c.Port), "--dir", c.Dir}, p.options...), nil)
}

// check is cellserver check --config.
func (p *passwordSetup) check() error {
	c := config.Default()
	if err := p.load(&c); err != nil {
		return err
	}
	if err := CheckConfig(c); err != nil {
		return err
	}
	_, err := CheckConfigFiles(&c)
	p.warnings = c.Warnings
	return err
}

// start returns a client that has tried the passwords a to c, and which of them work: "open" if it needs none.
func (p *passwordSetup) start() (c *client, accepted string) {
	p.t.Helper()
	c = dial(p.t, startServer(p.t, func(c *Config) {
		if err := p.load(c); err != nil {
			p.t.Fatal(err)
		}
	}))
	if c.run("PING") == "PONG" {
		return c, "open"
	}
	for _, password := range []string{"a", "b", "c"} {
		if c.run("AUTH "+password) == "OK" {
			accepted += password
		}
	}
	return c, accepted
}

// edit replaces a text in a file. With an empty old text, it appends.
func (p *passwordSetup) edit(file, old, next string) {
	p.t.Helper()
	path := filepath.Join(p.folder, file)
	content, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(content), old) {
		p.t.Fatalf("no %q in %s: %v\n%s", old, file, err, content)
	}
	edited := string(content) + next + "\n"
	if old != "" {
		edited = strings.Replace(string(content), old, next, 1)
	}
	if err := os.WriteFile(path, []byte(edited), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// TestConfiguredPasswordsHaveEffect: a password works, or both the start and the check refuse the configuration.
func TestConfiguredPasswordsHaveEffect(t *testing.T) {
	parallel(t)
	const all, noEffect = " ~* &* +@all", "would have no effect"
	type files = map[string]string
	for _, row := range []struct {
		conf, aclFile string
		passwordFiles files
		options       string
		accepted      string
		fault         string
		isWarnedOf    bool
	}{
		{conf: "requirepass a", aclFile: "user app on >b", accepted: "a"},
		{conf: "requirepass a", aclFile: "user default on nopass" + all, accepted: "a"},
		{conf: "requirepass a", aclFile: "user default on >a >b" + all, accepted: "ab"},
		{conf: "requirepass a", aclFile: "user default on >b" + all, fault: noEffect},
		{conf: "requirepass a\nuser default on nopass" + all, accepted: "a"},
		{conf: "requirepass a\nuser default on" + all, accepted: "a"},
		{conf: "requirepass a\nuser default on >b" + all, fault: noEffect},
		{conf: "requirepass a", options: "--user default on HASH_B", fault: noEffect},
		{conf: "user app on >a nopass", fault: noEffect},
		{conf: "user default on nopass >a" + all, accepted: "a"},
		{conf: "include secret.conf\nrequirepass \"\"", fault: "cancels the password"},
		{conf: "requirepass a\nrequirepass \"\"\nrequirepass \"\"", fault: "cancels the password"},
		{conf: "requirepass a\nrequirepass \"\"", options: "--requirepass b", accepted: "b"},
		{conf: "user default on nopass" + all, passwordFiles: files{"default": "a"}, accepted: "a"},
		{conf: "requirepass a", passwordFiles: files{"default": "b", "default-previous": "a\n"}, accepted: "ab"},
		{conf: "requirepass a", passwordFiles: files{"default": "b"}, fault: "different passwords"},
		// As Redis and earlier releases rewrite a file. In the second, ACL SETUSER has revoked requirepass.
		{conf: "requirepass a\nuser default on HASH_A" + all, accepted: "a"},
		{conf: "requirepass a\nuser default on HASH_B" + all, accepted: "b", isWarnedOf: true},
		{conf: "requirepass a\nuser default on HASH_A" + all, passwordFiles: files{"default": "b"}, accepted: "ab"},
		{conf: "include secret.conf\nrequirepass \"\"\nuser default on nopass" + all, accepted: "open"},
	} {
		p := newPasswordSetup(t, row.conf, row.aclFile, row.passwordFiles, row.options)
		checked := p.check()
		if row.fault == "" {
			if _, got := p.start(); got != row.accepted || checked != nil {
				t.Errorf("%+v: accepts %q; the check says %v", row, got, checked)
			}
			if slices.Contains(p.warnings, aclcmd.LostRequirePass) != row.isWarnedOf {
				t.Errorf("%+v: the check warns of %q", row, p.warnings)
			}
			continue
		}
		c := config.Default()
		c.Dir, c.Port = t.TempDir(), 0
		started := p.load(&c)
		if started == nil {
			_, started = newOn(machineOf(t, "127.0.0.1"), c)
		}
		for _, err := range []error{started, checked} {
			if err == nil || !strings.Contains(err.Error(), row.fault) {
				t.Errorf("%+v: got the error %v", row, err)
			}
		}
	}
}

// TestEditAfterRewrite: the files that a server writes give the same passwords, and an edit then changes them.
func TestEditAfterRewrite(t *testing.T) {
	parallel(t)
	type edit struct{ file, old, next string }
	toC, addC := edit{"main.conf", "requirepass a", "requirepass c"}, edit{"main.conf", "", "requirepass c"}
	for name, row := range map[string]struct {
		conf, aclFile string
		passwordFiles map[string]string
		options       string
		command       string
		rewritten     string // the passwords that work after that
		edit          edit
		edited        string
	}{
		"requirepass":        {conf: "requirepass a", rewritten: "a", edit: toC, edited: "c"},
		"no password":        {rewritten: "open", edit: addC, edited: "c"},
		"an included one":    {conf: "include secret.conf", rewritten: "a", edit: edit{"secret.conf", " a", " c"}, edited: "c"},
		"a restricted user":  {conf: "requirepass a", command: "ACL SETUSER default -keys", rewritten: "a", edit: toC, edited: "c"},
		"a second password":  {conf: "requirepass a", command: "ACL SETUSER default >b", rewritten: "ab", edit: toC, edited: "bc"},
		"a revoked password": {conf: "requirepass a", command: "ACL SETUSER default >b <a", rewritten: "b", edit: addC, edited: "c"},
		"a revoked option":   {options: "--requirepass a", command: "ACL SETUSER default >b <a", rewritten: "b", edit: edit{"main.conf", "", ""}, edited: "b"},
		"an ACL file":        {conf: "requirepass a", aclFile: "user app on", command: "ACL SAVE", rewritten: "a", edit: toC, edited: "c"},
		"an unsaved ACL file": {
			conf: "requirepass a", aclFile: "user app on", command: "ACL SETUSER default >b <a", rewritten: "a", edit: toC, edited: "c",
		},
		"password-dir": {passwordFiles: map[string]string{"default": "a\n"}, rewritten: "a", edit: edit{"passwords/default", "a", "c"}, edited: "c"},
	} {
		p := newPasswordSetup(t, row.conf, row.aclFile, row.passwordFiles, row.options)
		c, _ := p.start()
		if row.command != "" {
			dialogue{{row.command, "OK"}}.run(t, c)
		}
		dialogue{{"CONFIG REWRITE", "OK"}}.run(t, c)
		c, got := p.start()
		if got != row.rewritten {
			t.Errorf("%s: the rewritten file accepts %q, want %q", name, got, row.rewritten)
		}
		dialogue{{"CONFIG REWRITE", "OK"}}.run(t, c)
		p.edit(row.edit.file, row.edit.old, row.edit.next)
		if _, got := p.start(); got != row.edited {
			t.Errorf("%s: the edited file accepts %q, want %q", name, got, row.edited)
		}
	}
}

func TestRewriteRefusesWhatTheACLFileContradicts(t *testing.T) {
	parallel(t)
	p := newPasswordSetup(t, "", "user default on >a ~* &* +@all", nil, "")
	c, _ := p.start()
	dialogue{
		{"CONFIG SET requirepass b", "OK"}, {"CONFIG REWRITE", "-ERR Rewriting config file: * run ACL SAVE first"},
		{"ACL SAVE", "OK"}, {"CONFIG REWRITE", "OK"},
	}.run(t, c)
	if _, got := p.start(); got != "b" {
		t.Errorf("the files accept %q, want b", got)
	}
}

// TestMasterAuthBesidePasswordDir: it is used as it is, unless it is this server's own password. The files then win,
// and CONFIG REWRITE copies none of them.
func TestMasterAuthBesidePasswordDir(t *testing.T) {
	parallel(t)
	for conf, want := range map[string]string{
		"":                   "from-the-file",
		"masterauth foreign": "foreign",
		"masterauth b\nuser default on HASH_B ~* &* +@all": "from-the-file",
	} {
		p := newPasswordSetup(t, conf, "", map[string]string{"default": "from-the-file"}, "")
		c, _ := p.start()
		dialogue{{"AUTH from-the-file", "OK"}, {"CONFIG GET masterauth", `["masterauth" "` + want + `"]`}, {"CONFIG REWRITE", "OK"}}.run(t, c)
		content, err := os.ReadFile(filepath.Join(p.folder, "main.conf"))
		if text := string(content); err != nil || strings.Contains(text, "from-the-file") || strings.Contains(text, acl.Hash("from-the-file")) {
			t.Errorf("%q is rewritten with a copy of the file's password: %v\n%s", conf, err, text)
		}
	}
}
