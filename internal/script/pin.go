package script

import (
	"container/list"
	"crypto/sha1"
	"slices"

	"github.com/cellserver/cellserver/internal/script/scriptlog"
)

// This file keeps pinned scripts in the cache, however many others come. They take at most half of it.

// Pin pins a script that Load has returned. If it was not pinned before, Pin also returns the SHA1s of the least
// recently requested scripts that it has unpinned to make room.
func (c *cache) Pin(p *Program) (isNew bool, unpinned []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName[p.name] == nil { // it was forgotten since Load, and somebody may be running it
		c.add(&Program{Flags: p.Flags, name: p.name, body: p.body, compiles: p.compiles})
	}
	p = c.byName[p.name]
	if p.queue == c.pinned {
		return false, nil
	}
	c.move(p, c.pinned)
	for c.pinnedBytes > c.maxPinnedBytes() && c.pinned.Len() > 1 {
		oldest := c.pinned.Back().Value.(*Program)
		c.move(oldest, c.requests)
		unpinned = append(unpinned, oldest.SHA())
	}
	c.trim()
	return true, unpinned
}

func (c *cache) maxPinnedBytes() int { return min(c.maxCacheBytes/2, scriptlog.MaxTotalBytes) }

// Unpin lets the cache forget a script, by its SHA1, when it needs room.
func (c *cache) Unpin(sha string) {
	p, _ := c.named([]byte(sha))
	c.mu.Lock()
	defer c.mu.Unlock()
	if p != nil && p.queue == c.pinned {
		c.move(p, c.requests)
	}
}

// Nominate marks a script that is not pinned for Nominated. The mark ends when the script is pinned or forgotten.
func (c *cache) Nominate(p *Program) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p = c.byName[p.name]; p != nil && p.queue == c.requests {
		c.nominated[p] = true
	}
}

// Nominated returns the texts of the marked scripts and removes the marks. If they cannot all be pinned, it
// returns the most recently requested ones that can. Those come last.
func (c *cache) Nominated() (texts []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	room := c.maxPinnedBytes()
	for e := c.requests.Front(); e != nil && len(texts) < len(c.nominated); e = e.Next() {
		if p := e.Value.(*Program); c.nominated[p] {
			if room -= programBytes + len(p.body); room < 0 && len(texts) > 0 {
				break
			}
			texts = append(texts, p.body)
		}
	}
	clear(c.nominated)
	slices.Reverse(texts)
	return texts
}

// Fitting returns as many of the texts as can be pinned without unpinning a script.
func (c *cache) Fitting(texts []string) (fitting []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	room := c.maxPinnedBytes() - c.pinnedBytes
	for _, text := range texts {
		needed := programBytes + len(text)
		if p := c.byBody[text]; p != nil && p.queue == c.pinned {
			needed = 0
		}
		if needed <= room {
			room, fitting = room-needed, append(fitting, text)
		}
	}
	return fitting
}

// EachPinned calls visit for the pinned scripts, the least recently requested first. visit must not use the cache.
func (c *cache) EachPinned(visit func(name [sha1.Size]byte, text string)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := c.pinned.Back(); e != nil; e = e.Prev() {
		p := e.Value.(*Program)
		visit(p.name, p.body)
	}
}

// Pinned returns the bodies of the pinned scripts, the least recently requested first.
func (c *cache) Pinned() (bodies []string) {
	c.EachPinned(func(_ [sha1.Size]byte, body string) { bodies = append(bodies, body) })
	return bodies
}

// FlushIf forgets the scripts for which goes returns true. It must not use the cache.
func (c *cache) FlushIf(goes func(body string, isPinned bool) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.byName {
		if goes(p.body, p.queue == c.pinned) {
			c.forget(p)
		}
	}
}

// move puts a program at the front of c.requests or c.pinned, or with nil into neither. The caller has the lock.
func (c *cache) move(p *Program, to *list.List) {
	if p.queue == c.pinned {
		c.pinnedBytes -= programBytes + len(p.body)
	}
	if to == c.pinned {
		c.pinnedBytes += programBytes + len(p.body)
	}
	if p.queue != nil {
		p.queue.Remove(p.request)
		delete(c.nominated, p)
	}
	p.queue = to
	if to != nil {
		p.request = to.PushFront(p)
	}
}
