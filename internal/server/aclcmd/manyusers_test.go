package aclcmd

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

func TestManyUserLinesTakeLinearMemory(t *testing.T) {
	const users, maxBytesPerUser = 3000, 30_000
	var text strings.Builder
	for i := range users {
		fmt.Fprintf(&text, "user u%d on >p +get\n", i)
	}
	c := unittest.Config(t)
	main, included := c.Path("redis.conf"), c.Path("included.conf")
	write(t, included, text.String())
	write(t, main, "include "+resp.Quote(included)+"\n")
	if err := c.Load([]string{main}, nil); err != nil {
		t.Fatal(err)
	}
	f := newFixture(t, c)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := f.Users.LoadUsers(c); err != nil || len(f.Users.Store.Names()) != users+1 {
		t.Fatalf("got %v and %d users", err, len(f.Users.Store.Names()))
	}
	if _, lines, err := f.Users.ForRewrite(c, func(string, string) bool { return false }); err != nil || len(lines) != 1 {
		t.Fatalf("got %v and %d lines, want only the default user's", err, len(lines))
	}
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) / users; used > maxBytesPerUser {
		t.Errorf("allocated %d bytes for each user, want at most %d", used, maxBytesPerUser)
	}
}
