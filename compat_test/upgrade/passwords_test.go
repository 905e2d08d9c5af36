package upgrade

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// logins describes which passwords each user has, and with which the server logs in to others.
func (c *client) logins() (lines []string) {
	for _, user := range []string{"app", "default"} {
		for _, password := range []string{"new", "old", " with spaces\n", "with spaces", ""} {
			lines = append(lines, fmt.Sprintf("%s with %q: %t", user, password, c.try("AUTH", user, password).Err() == nil))
		}
	}
	return append(lines, "masterauth "+c.do("CONFIG", "GET", "masterauth").Elements[1].Text)
}

func TestPasswordFiles(t *testing.T) {
	t.Parallel()
	eachRelease(t, "passwords", func(t *testing.T, release string) {
		dir, want := fixture(t, release, "passwords")
		compare(t, start(t, dir, testenv.FreePort(t), filepath.Join(dir, "cellserver.conf")).logins(), want)
	})
}
