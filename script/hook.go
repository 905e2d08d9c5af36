package script

import (
	"crypto/sha1"
	"slices"

	"github.com/cellserver/cellserver/internal/scripthook"
)

// hook implements [scripthook.Cache], which documents its methods.
type hook struct{ c *cache }

func init() {
	scripthook.CacheOf = func(runtime any) any { return scripthook.Cache[*Program](hook{&runtime.(*Runtime).cache}) }
}

func (h hook) Admit(text string) (*Program, error) {
	c, body := h.c, []byte(text)
	if p, _ := c.loaded(body); p != nil {
		return p, nil
	}
	if err := c.checkLength(body); err != nil {
		return nil, err
	}
	_, flags, err := parseShebang(body)
	if err != nil {
		return nil, err
	}
	p := &Program{Flags: flags, name: sha1.Sum(body), body: text}
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.byBody[text]; other != nil {
		return other, nil // loaded by another goroutine meanwhile
	}
	c.add(p)
	c.trim()
	return p, nil
}

func (h hook) Compile(sha []byte) (*Program, error) {
	p, compiles := h.c.named(sha)
	if p == nil || compiles {
		return p, nil
	}
	return h.c.compileAdmitted(p)
}

func (h hook) Has(sha []byte) bool {
	p, _ := h.c.named(sha)
	return p != nil
}

func (h hook) Nominate(p *Program) {
	c := h.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if p = c.byName[p.name]; p != nil && p.queue == c.requests {
		c.nominated[p] = true
	}
}

func (h hook) Nominated() (texts []string) {
	c := h.c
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

func (h hook) Fitting(texts []string) (fitting []string) {
	c := h.c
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

func (h hook) EachPinned(visit func(name [sha1.Size]byte, text string)) {
	c := h.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := c.pinned.Back(); e != nil; e = e.Prev() {
		p := e.Value.(*Program)
		visit(p.name, p.body)
	}
}

// compileAdmitted compiles a program for the first time, and forgets it if that fails.
func (c *cache) compileAdmitted(p *Program) (*Program, error) {
	_, code, err := build([]byte(p.body))
	c.mu.Lock()
	defer c.mu.Unlock()
	isCached := c.byName[p.name] == p // it may have been flushed meanwhile
	if err != nil {
		if isCached {
			c.forget(p)
		}
		return nil, err
	}
	if isCached && !p.compiles { // another goroutine may have been faster
		c.keep(p, code)
	}
	p.compiles = true
	return p, nil
}
