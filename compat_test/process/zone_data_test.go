package process_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// zoneData returns a ZONEINFO variable under which the zone Moving has that offset.
func zoneData(t *testing.T, offset time.Duration) string {
	// TZif, version 1: a header that announces one type of local time and four bytes of names, and then those.
	file := append([]byte("TZif"), make([]byte, 32)...)
	for _, n := range []int32{1, 4, int32(offset.Seconds())} {
		file = binary.BigEndian.AppendUint32(file, uint32(n))
	}
	dir := t.TempDir()
	harness.WriteText(t, filepath.Join(dir, "Moving"), string(file)+"\x00\x00MOV\x00")
	return "ZONEINFO=" + dir
}

func TestUsageSurvivesNewZoneData(t *testing.T) {
	dir := t.TempDir()
	policies := filepath.Join(dir, "policies.conf")
	harness.WriteText(t, policies, "api month 1000/month@Moving\napi day 1000/day@Moving\n")
	atNoon := time.Duration(12-time.Now().UTC().Hour()) * time.Hour // so that no period ends during the test
	for i, move := range []time.Duration{0, time.Hour, 0, -30 * time.Minute} {
		server := harness.StartWithEnv(t, zoneData(t, atNoon+move), "--dir", dir, "--policy-file", policies)
		client := redis.NewClient(&redis.Options{Addr: server.Address})
		want := int64(999 - i)
		throttled, err := client.Do(t.Context(), "CL.THROTTLE", "k", "WINDOW", 1000, "MONTH@Moving").Int64Slice()
		if err != nil || throttled[2] != want {
			t.Fatalf("start %d: CL.THROTTLE answers %v, %v; want %d left", i, throttled, err, want)
		}
		checked, err := client.Do(t.Context(), "CL.CHECK", "a", "api", 1).Slice()
		if err != nil {
			t.Fatal(err)
		}
		for _, limit := range checked[3].([]any) {
			if left := limit.([]any)[7]; left != want {
				t.Errorf("start %d: CL.CHECK answers %v, want %d left", i, limit, want)
			}
		}
		_ = client.Close()
		server.Stop(os.Interrupt)
	}
}

func TestTopUpEndsWithItsMovedPeriod(t *testing.T) {
	dir := t.TempDir()
	policies := filepath.Join(dir, "policies.conf")
	harness.WriteText(t, policies, "api day 1000/day@Moving\n")
	now := time.Now().UTC()
	atNoon := time.Duration(12-now.Hour()) * time.Hour
	for i, move := range []time.Duration{0, -time.Hour, time.Hour} {
		server := harness.StartWithEnv(t, zoneData(t, atNoon+move), "--dir", dir, "--policy-file", policies)
		client := redis.NewClient(&redis.Options{Addr: server.Address})
		do := func(args ...any) string { return fmt.Sprint(client.Do(t.Context(), args...).Result()) }
		if i == 0 {
			do("CL.ASSIGN", "a", "EXTRA", "api", "day", 500)
		}
		if got, want := do("CL.CHECK", "a", "api", 400), fmt.Sprint(" 1500 ", 1100-400*i, " "); !strings.Contains(got, want) {
			t.Errorf("start %d: CL.CHECK answers %s, want%s", i, got, want)
		}
		end := now.Truncate(time.Hour).Add(12*time.Hour - move).Unix()
		if got, want := do("CL.USAGE", "a"), fmt.Sprint("ends_at:", end); !strings.Contains(got, want) {
			t.Errorf("start %d: CL.USAGE answers %s, want %s", i, got, want)
		}
		_ = client.Close()
		server.Stop(os.Interrupt)
	}
}
