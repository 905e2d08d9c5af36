package testenv

import (
	"path"
	"sync"
	"testing"
	"time"
)

// running has the names of the tests that are past AvoidMidnight.
var running sync.Map

// AvoidMidnight keeps a day, and so a month, from ending during a test. If the day is nearly over in UTC or in
// one of the zones, it waits for the next. Whatever starts a server on the machine's clock calls it, so
// a test calls it only to name a zone. Later calls of a test and its subtests never wait.
func AvoidMidnight(t testing.TB, zones ...string) {
	t.Helper()
	for name := t.Name(); name != "."; name = path.Dir(name) {
		if _, found := running.Load(name); found {
			return
		}
	}
	running.Store(t.Name(), true)
	t.Cleanup(func() { running.Delete(t.Name()) })

	mayTake := Size(4*time.Minute, 15*time.Minute) // on a busy machine
	for _, name := range append(zones, "UTC") {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		year, month, day := time.Now().In(zone).Date()
		if left := time.Until(time.Date(year, month, day+1, 0, 0, 0, 0, zone)); left < mayTake {
			t.Logf("waiting %v for midnight in %v", left, zone)
			time.Sleep(left + time.Second) // the clock of a server may differ a little
		}
	}
}
