package persistence

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/invariants"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

func TestLocksAreAsserted(t *testing.T) {
	acquire := func(l *Log) { l.mu.Lock(); l.acquire(); l.mu.Unlock() }
	byAnother := func(take func()) {
		done := make(chan struct{})
		go func() { take(); close(done) }()
		<-done
	}
	for fault, use := range map[string]func(l *Log){
		"listing is taken after syncing":         func(l *Log) { l.lockSyncing(); l.lockListing() },
		"listing is taken after the disk":        func(l *Log) { acquire(l); l.lockListing() },
		"listing is taken after mu":              func(l *Log) { l.mu.Lock(); l.lockListing() },
		"syncing is taken after the disk":        func(l *Log) { acquire(l); l.lockSyncing() },
		"syncing is taken after mu":              func(l *Log) { l.mu.Lock(); l.lockSyncing() },
		"the disk is acquired without mu":        func(l *Log) { l.acquire() },
		"the disk is released without mu":        func(l *Log) { acquire(l); l.release() },
		"a goroutine that does not hold it":      func(l *Log) { byAnother(l.lockListing); l.unlockListing() },
		"work on the disk begins without it":     func(l *Log) { l.mu.Lock(); l.unlocked(func() {}) },
		"the increment is used without the disk": func(l *Log) { byAnother(func() { acquire(l) }); _ = l.disk.sync() },
		"the increment is used under mu":         func(l *Log) { acquire(l); l.mu.Lock(); _ = l.disk.sync() },
		"the manifest is used without listing":   func(l *Log) { acquire(l); l.disk.unlistHistory() },
		"the manifest is used under mu":          func(l *Log) { l.lockListing(); l.mu.Lock(); l.disk.unlistHistory() },
		"the manifest is used after Close":       func(l *Log) { _ = l.Close(); l.lockListing(); l.disk.unlistHistory() },
	} {
		t.Run(fault, func(t *testing.T) {
			l := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{}).log
			defer func() {
				if got := recover(); strings.Contains(fmt.Sprint(got), fault) != invariants.Enabled {
					t.Errorf("panic: %v, want one: %t", got, invariants.Enabled)
				}
			}()
			use(l)
		})
	}
}
