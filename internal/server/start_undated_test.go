package server

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// A Redis with redis-cell logs calls without a time. They count from the first load, and from no later one.
func TestUndatedCallsKeepCallersLimited(t *testing.T) {
	parallel(t)
	const call = "CL.THROTTLE k 4 5 90"
	for name, hasSnapshot := range map[string]bool{"after a clean stop": true, "after a crash": false} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				s := &site{t: t, port: testenv.FreePort(t), dir: t.TempDir()}
				rdb := func(age time.Duration, entries []byte) string {
					var file bytes.Buffer
					w := persistence.NewRDBWriter(&file, persistence.RDBHeader{ClockNanos: time.Now().Add(-age).UnixNano()})
					_, _ = w.Write(0, entries), w.Close() // a buffer takes everything
					return file.String()
				}
				files := map[string]string{
					"appendonlydir/appendonly.aof.manifest":   "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n",
					"appendonlydir/appendonly.aof.1.base.rdb": rdb(95*time.Second, nil),
					"appendonlydir/appendonly.aof.1.incr.aof": strings.Repeat(encode(strings.Fields(call)...), 5) + encode("SET", "plan", "pro"),
				}
				if hasSnapshot {
					files["dump.rdb"] = rdb(0, persistence.AppendEntry(nil, []byte("k"), time.Now().Add(89*time.Second).UnixNano(), eviction.Unknown))
				}
				for name, content := range files {
					path := filepath.Join(s.dir, name)
					_ = os.MkdirAll(filepath.Dir(path), 0o700) // the write reports a failure
					if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				s.start()
				s.wantKeys("plan")
				if got := s.run(call); !strings.HasPrefix(got, "[1 5 0 ") {
					t.Errorf("the sixth call gets %s, want a refusal", got)
				}
				time.Sleep(90 * time.Second)
				s.kill()
				s.start()
				if got := s.run(call); !strings.HasPrefix(got, "[0 5 4 ") {
					t.Errorf("after the limit has refilled and another start, a call gets %s, want 4 left", got)
				}
			})
		})
	}
}
