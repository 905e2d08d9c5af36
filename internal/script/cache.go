package script

import (
	"container/list"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	lua "github.com/yuin/gopher-lua"
)

// A Program is a script that compiled. Its code is made again when it is needed: see [maxCodeBytes].
type Program struct {
	Flags Flags

	name      [sha1.Size]byte
	body      string
	compiles  bool               // false: it was admitted, has not been compiled yet, and must not run
	code      *lua.FunctionProto // nil: not at hand
	codeBytes int
	use       *list.Element // in cache.used; nil as code is
	request   *list.Element // in queue
	queue     *list.List    // cache.requests or cache.pinned
}

// SHA is the script's name: the SHA1 of its body in 40 lower case digits.
func (p *Program) SHA() string { return hex.EncodeToString(p.name[:]) }

// cache holds the loaded scripts. There may be very many, as in Redis, so it keeps little more than the body of each. Code
// is some 20 times as large: only that of the most recently used scripts is kept. Any goroutine may use it.
type cache struct {
	builtins *builtins // of the sandbox in which its code runs

	mu        sync.Mutex
	byName    map[[sha1.Size]byte]*Program
	byBody    map[string]*Program // spares the hashing
	requests  *list.List          // the programs that are not pinned, the most recently requested first
	bodyBytes int
	used      *list.List // of the programs with code, the one used last in front
	codeBytes int

	pinned      *list.List // the others, in the same order
	pinnedBytes int
	nominated   map[*Program]bool // some of requests: see Nominate

	maxCacheBytes int          // of all programs, without their code
	maxBodyBytes  atomic.Int64 // of one
	shareBytes    int          // see SetShare
}

// programBytes is how much memory a script uses besides its body and its code: the Program and its entries in the two maps and
// the list.
const programBytes = 304

// Load compiles a script and keeps it, unless it is loaded already. Errors are replies in the words of Redis: "ERR Error
// compiling script (new function): ...".
func (c *cache) Load(body []byte) (*Program, error) {
	if p, compiles := c.loaded(body); compiles {
		return p, nil
	} else if p != nil {
		return c.compileAdmitted(p)
	}
	if err := c.checkLength(body); err != nil {
		return nil, err
	}
	flags, code, err := c.build(body)
	if err != nil {
		return nil, err
	}
	p := &Program{Flags: flags, name: sha1.Sum(body), body: string(body), compiles: true}
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.byBody[p.body]; other != nil {
		other.compiles = true
		return other, nil // loaded or admitted by another goroutine meanwhile
	}
	c.add(p)
	c.keep(p, code)
	c.trim()
	return p, nil
}

func (c *cache) checkLength(body []byte) error {
	if most := c.maxBodyBytes.Load(); int64(len(body)) > most {
		return fmt.Errorf("ERR Error compiling script (new function): %s:1: script is longer than %d bytes", chunkName, most)
	}
	return nil
}

// add takes in a new program. The caller has the lock.
func (c *cache) add(p *Program) {
	c.byName[p.name], c.byBody[p.body] = p, p
	c.move(p, c.requests)
	c.bodyBytes += len(p.body)
}

// resize sets the limits, and forgets the scripts that no longer fit.
func (c *cache) resize(maxCacheBytes, maxBodyBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.maxCacheBytes = maxCacheBytes
	c.maxBodyBytes.Store(int64(maxBodyBytes))
	c.trim()
}

// bytesWithoutCode is the memory of all programs without their code. The caller has the lock.
func (c *cache) bytesWithoutCode() int { return len(c.byName)*programBytes + c.bodyBytes }

// forget drops a script. Callers that already have it may still run it. The caller has the lock.
func (c *cache) forget(p *Program) {
	delete(c.byName, p.name)
	delete(c.byBody, p.body)
	c.move(p, nil)
	c.bodyBytes -= len(p.body)
	if p.code != nil {
		c.dropCode(p)
	}
}

// dropCode drops a program's compiled code. The caller has the lock.
func (c *cache) dropCode(p *Program) {
	c.used.Remove(p.use)
	c.codeBytes -= p.codeBytes
	p.code, p.codeBytes, p.use = nil, 0, nil
}

// asked records a request for a program, if there is one. The caller has the lock.
func (c *cache) asked(p *Program) (_ *Program, compiles bool) {
	if p == nil {
		return nil, false
	}
	p.queue.MoveToFront(p.request)
	return p, p.compiles
}

func (c *cache) loaded(body []byte) (p *Program, compiles bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asked(c.byBody[string(body)])
}

// build reads a script's flags and compiles it.
func (c *cache) build(body []byte) (Flags, *lua.FunctionProto, error) {
	source, flags, err := parseShebang(body)
	if err != nil {
		return Flags{}, nil, err
	}
	code, err := compile(source, chunkName, c.builtins)
	if err != nil {
		return Flags{}, nil, errors.New("ERR Error compiling script (new function): " + err.Error())
	}
	return flags, code, nil
}

// Lookup finds a script by its SHA1 in digits of either case, or returns nil.
func (c *cache) Lookup(sha []byte) *Program {
	if p, compiles := c.named(sha); compiles {
		return p
	}
	return nil
}

func (c *cache) named(sha []byte) (p *Program, compiles bool) {
	var name [sha1.Size]byte
	if n, err := hex.Decode(name[:], sha[:min(len(sha), 2*sha1.Size)]); err != nil || n < sha1.Size || len(sha) > 2*sha1.Size {
		return nil, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asked(c.byName[name])
}

// Flush forgets all scripts.
func (c *cache) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byName, c.byBody = make(map[[sha1.Size]byte]*Program), make(map[string]*Program)
	c.used, c.requests = list.New(), list.New() // a running script may still be in the old list
	c.pinned, c.nominated = list.New(), make(map[*Program]bool)
	c.bodyBytes, c.codeBytes, c.pinnedBytes = 0, 0, 0
}

// Count is the number of scripts: INFO's number_of_cached_scripts.
func (c *cache) Count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.byName)
}

// CacheBytes is approximately the memory of all scripts: INFO's used_memory_scripts.
func (c *cache) CacheBytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytesWithoutCode() + c.codeBytes
}

// codeOf returns the code of a script that is about to run.
func (c *cache) codeOf(p *Program) *lua.FunctionProto {
	if code := c.codeAtHand(p); code != nil {
		return code
	}
	_, code, err := c.build([]byte(p.body))
	if err != nil {
		panic("script: a script that compiled before no longer does: " + err.Error())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName[p.name] == p { // it was not flushed meanwhile
		c.keep(p, code)
	}
	return code
}

func (c *cache) codeAtHand(p *Program) *lua.FunctionProto {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.code != nil {
		c.used.MoveToFront(p.use)
	}
	return p.code
}

// keep caches a program's code, and drops the least recently used code to make room. The caller has the lock.
func (c *cache) keep(p *Program, code *lua.FunctionProto) {
	p.code, p.codeBytes = code, sizeOf(code)
	c.codeBytes += p.codeBytes
	p.use = c.used.PushFront(p)
	c.dropCodeBeyond(c.maxCodeBytes(), 1)
}
