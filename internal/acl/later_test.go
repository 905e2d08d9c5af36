package acl

import (
	"errors"
	"strings"
	"testing"
)

func TestLaterRules(t *testing.T) {
	for rules, want := range map[string]string{
		"resetroles +@all -bless|set -@pathhash": "+@all -bless|set -@pathhash",
		"alldbs +@all":                           "+@all",
		"+get (ALLDBS +set)":                     "-@all +get (resetchannels -@all +set)",
		"+HEXPIRE +get +client|capa":             "-@all +get +hexpire +client|capa",
		"+@all -hotkeys +hotkeys|get -@array":    "+@all -hotkeys +hotkeys|get -@array",
		"+hotkeys|get -hotkeys":                  "-@all -hotkeys",
		"+hexpire|x +vadd":                       "-@all +hexpire|x +vadd",
		"+hexpire +hexpire -hexpire":             "-@all -hexpire",
		"+hexpire|x +httl -@write":               "-@all +httl",
		"+client|capa -client":                   "-@all",
		"+@array +@json +@geo":                   "-@all +@geo +@array +@json",
		"+@array -@json":                         "-@all +@array -@json",
		"+@array -@write":                        "-@all",
		"+@all -cluster|migrateslots":            "+@all -cluster|migrateslots",
		"+cluster|getslotmigrations":             "-@all +cluster|getslotmigrations",
		"+cluster|cancelslotmigrations":          "-@all +cluster|cancelslotmigrations",
		"-hexpire +@all":                         "+@all",
	} {
		s := newStore()
		if err := s.SetUser("u", strings.Fields(rules)); err != nil {
			t.Errorf("%s: %v", rules, err)
			continue
		}
		if got := strings.TrimPrefix(s.List()[1], "user u off resetchannels "); got != want {
			t.Errorf("%s\n got %s\nwant %s", rules, got, want)
		}
		verifyRoundTrip(t, s, s.User("u"))
	}
}

func TestLaterRulesThatAreRefused(t *testing.T) {
	for rule, want := range map[string]error{
		"db=0": errDatabases, "DB=0,1": errDatabases, "resetdbs": errDatabases, "(db=1 +get)": errDatabases,
		"role=auditor": errRoles,
		"-hexpier":     errUnknownName, "-flushal": errUnknownName, "-client|capo": errUnknownName, "-@aray": errUnknownName,
		"+hotkeys|got": errUnknownName, "-hexpire|x": errUnknownName, "+hexpire|": errUnknownName, "+hexpire|a b": errUnknownName,
	} {
		if err := newStore().SetUser("u", []string{rule}); !errors.Is(err, want) {
			t.Errorf("%s: %v", rule, err)
		}
	}
}

// TestLaterCommandThatIsServed: its rules are enforced, not only kept.
func TestLaterCommandThatIsServed(t *testing.T) {
	s := NewStore(NewCatalogue([]Command{{Name: "waitaof", Categories: []string{"slow"}}}))
	if err := s.SetUser("u", []string{"+@all", "-waitaof"}); err != nil {
		t.Fatal(err)
	}
	if s.Check(s.User("u"), request(t, s, "waitaof")) == nil {
		t.Error("waitaof is allowed")
	}
}
