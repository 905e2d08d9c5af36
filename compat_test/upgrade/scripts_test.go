package upgrade

import (
	"crypto/sha1"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// fixtureScripts each return their name, which says where the AOF has them or why it has them no longer.
var fixtureScripts = map[string]string{
	"flushed":   "return 'flushed'",
	"dropped":   "return 'dropped'",
	"base":      "return 'base'",
	"increment": "return 'increment'",
	"binary":    "return 'binary' --[[\x00\r\n\xff:]]",
	"in parts":  "return 'in parts' --" + strings.Repeat("0123456789", 3400),
}

func TestStoredScripts(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"scripts", "scripts-flushed"} {
		eachRelease(t, name, func(t *testing.T, release string) {
			for appendOnly, unused := range map[string]string{"no": "appendonlydir", "yes": "dump.rdb"} {
				dir, want := fixture(t, release, name)
				check(t, os.RemoveAll(filepath.Join(dir, unused)))
				c := start(t, dir, testenv.FreePort(t), "--appendonly", appendOnly, "--strict-load", "yes", "--shards", "3")
				compare(t, c.scripts(), want)
			}
		})
	}
}

// scripts describes what EVALSHA answers for each of fixtureScripts.
func (c *client) scripts() (lines []string) {
	for name, text := range fixtureScripts {
		reply := c.try("EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(text))), "0").Text
		answer, _, _ := strings.Cut(reply, " No matching script")
		lines = append(lines, name+": "+answer)
	}
	return lines
}
