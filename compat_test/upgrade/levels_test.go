package upgrade

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// levelBySpent has the eviction level of a key that has spent so many of 100 tokens. The name of each
// key in the fixture ends with that number.
var levelBySpent = map[string]eviction.Level{"5": 1, "30": 2, "80": 3}

func levelByName(key string) eviction.Level {
	_, spent, _ := strings.Cut(key, ":")
	return levelBySpent[spent]
}

func TestEvictionLevels(t *testing.T) {
	t.Parallel()
	testLevels(t, "levels", "volatile-ttl", levelByName) // the default has no use for the levels of long limits
}

// TestMarksOfShortKeys: the long keys of the fixture expire as soon as the short ones, so only the marks tell them apart.
func TestMarksOfShortKeys(t *testing.T) {
	t.Parallel()
	testLevels(t, "short", config.VolatileShort, func(key string) eviction.Level {
		if strings.HasPrefix(key, "long") {
			return eviction.Unknown
		}
		return levelByName(key) | eviction.Short
	})
}

// testLevels looks for the levels in a new snapshot, since no command shows them.
func testLevels(t *testing.T, name, policy string, levelOf func(key string) eviction.Level) {
	eachRelease(t, name, func(t *testing.T, release string) {
		for unused := range storedFiles {
			dir, want := fixture(t, release, name)
			c := startFrom(t, dir, unused, "--maxmemory-policy "+policy)
			compare(t, c.keys(0), want)
			c.do("SAVE")
			levels := levelsInSnapshot(t, filepath.Join(dir, "dump.rdb"), policy)
			if len(levels) != len(want) {
				t.Errorf("without %s: the snapshot has %d keys of %d", unused, len(levels), len(want))
			}
			for key, level := range levels {
				if level != levelOf(key) {
					t.Errorf("without %s: %s has level %d, want %d", unused, key, level, levelOf(key))
				}
			}
		}
	})
}

func levelsInSnapshot(t *testing.T, path, policy string) map[string]eviction.Level {
	file, err := os.ReadFile(path)
	check(t, err)
	load := shard.New(1).NewLoad()
	load.At(0).Engine().KeepLongLimits(policy == config.VolatileShort)
	_, _, err = persistence.ReadRDB(bytes.NewReader(file), persistence.RDBOptions{Databases: 1}, load)
	check(t, err)
	levels, e := map[string]eviction.Level{}, load.At(0).Engine()
	enginetest.Each(e, 0, func(key []byte, v engine.Value) { levels[string(key)] = e.VisitedLevel(0, v) })
	return levels
}
