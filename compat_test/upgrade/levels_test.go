package upgrade

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// levelBySpent has the eviction level of a key that has spent so many of 100 tokens. The name of each
// key in the fixture ends with that number.
var levelBySpent = map[string]eviction.Level{"5": 1, "30": 2, "80": 3}

// TestEvictionLevels looks for the levels in a new snapshot, since no command shows them.
func TestEvictionLevels(t *testing.T) {
	t.Parallel()
	eachRelease(t, "levels", func(t *testing.T, release string) {
		for appendOnly, unused := range map[string]string{"no": "appendonlydir", "yes": "dump.rdb"} {
			dir, want := fixture(t, release, "levels")
			check(t, os.RemoveAll(filepath.Join(dir, unused)))
			c := start(t, dir, testenv.FreePort(t), "--appendonly", appendOnly, "--strict-load", "yes", "--shards", "3",
				"--maxmemory-policy", "volatile-ttl") // the default has no use for the levels of long limits
			compare(t, c.keys(0), want)
			c.do("SAVE")
			levels := levelsInSnapshot(t, filepath.Join(dir, "dump.rdb"))
			if len(levels) != len(want) {
				t.Errorf("appendonly %s: the snapshot has %d keys of %d", appendOnly, len(levels), len(want))
			}
			for key, level := range levels {
				if _, spent, _ := strings.Cut(key, ":"); level != levelBySpent[spent] {
					t.Errorf("appendonly %s: %s has level %d, want %d", appendOnly, key, level, levelBySpent[spent])
				}
			}
		}
	})
}

func levelsInSnapshot(t *testing.T, path string) map[string]eviction.Level {
	file, err := os.ReadFile(path)
	check(t, err)
	load := shard.New(1).NewLoad()
	_, _, err = persistence.ReadRDB(bytes.NewReader(file), persistence.RDBOptions{Databases: 1}, load)
	check(t, err)
	levels, e := map[string]eviction.Level{}, load.At(0).Engine()
	enginetest.Each(e, 0, func(key []byte, v engine.Value) { levels[string(key)] = e.VisitedLevel(0, v) })
	return levels
}
