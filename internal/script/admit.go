package script

import "crypto/sha1"

// This file caches scripts without compiling them. A server admits its stored scripts when it loads them,
// and compiles each at its first use.

// Admit is Load without the compiling, so it finds no syntax errors. The result is only good for Pin.
// Lookup does not find the script until Compile or Load has compiled it.
func (c *cache) Admit(text string) (*Program, error) {
	body := []byte(text)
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

// Compile is Lookup for a script that may only have been admitted. If the script does not compile, the
// cache forgets it.
func (c *cache) Compile(sha []byte) (*Program, error) {
	p, compiles := c.named(sha)
	if p == nil || compiles {
		return p, nil
	}
	return c.compileAdmitted(p)
}

// Has reports whether the cache contains the script with that SHA1, compiled or not.
func (c *cache) Has(sha []byte) bool {
	p, _ := c.named(sha)
	return p != nil
}

// compileAdmitted compiles a program for the first time, and forgets it if that fails.
func (c *cache) compileAdmitted(p *Program) (*Program, error) {
	_, code, err := c.build([]byte(p.body))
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
