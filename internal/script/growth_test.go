package script

import (
	"fmt"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/resp"
)

// watchGrowth returns a function that ends the watch and tells by how much the process had grown at most.
func watchGrowth() (most func() int64) {
	var peak atomic.Int64
	stop, stopped := make(chan struct{}), make(chan struct{})
	g := newGuard() // for its samples
	before := g.mappedBytes()
	go func() {
		defer close(stopped)
		for {
			peak.Store(max(peak.Load(), g.mappedBytes()-before))
			select {
			case <-stop:
				return
			case <-time.After(200 * time.Microsecond):
			}
		}
	}()
	return func() int64 { close(stop); <-stopped; return peak.Load() }
}

// TestGrowth runs scripts that take memory in large pieces, most of it garbage at once: one for each way to make a long string or
// a large table. What the process has from the system stays within the bound. The default level runs every third.
func TestGrowth(t *testing.T) {
	o := Options{MaxStringBytes: 8 << 20, MaxGrowthBytes: 128 << 20}
	r := New(o)
	const prefix = "local s, h, t = string.rep('x', 2^23), string.rep('x', 2^22 - 8), {} for i = 1, 20 do "
	for i, body := range []string{
		prefix + "t[i] = h .. h end", prefix + "t[i] = h .. i .. h end", prefix + "t[i] = setmetatable({}, {__concat = function() return h .. h end}) .. h end",
		prefix + "t[i] = s:rep(1) end", prefix + "t[i] = s:upper() end", prefix + "t[i] = s:reverse() end",
		prefix + "t[i] = table.concat({h, h}) end", prefix + "t[i] = h:gsub('^', h) end", prefix + "t[i] = h:gsub('^', function() return h end) end",
		prefix + "t[i] = ('y'):gsub('y', h .. '%0') end",
		prefix + "t[i] = ('%s%s'):format(h, h) end", prefix + "t[i] = ('%q'):format(h) end", prefix + "t[i] = (h .. '%99d'):format(i) end",
		prefix + "t[i] = cjson.encode({h, 1}) end", prefix + "t[i] = cjson.decode('\"' .. h .. '\"') end",
		prefix + "t[i] = cmsgpack.pack({h, 1}) end", prefix + "t[i] = struct.pack('s', h) end",
		prefix + "t[i] = select(2, pcall(error, h, 1)) end", prefix + "t[i] = select(2, pcall(assert, false, h)) end",
		prefix + "t[i] = select(2, pcall(function() error(h .. i, 2) end)) end",
		prefix + "t[i] = redis.call('echo', h) end", prefix + "t[i] = redis.sha1hex(s) end", prefix + "redis.log(3, h, h) end",
		prefix + "pcall(function() return cjson.null[s] end) end", prefix + "tonumber(s) tonumber(s, 36) end",
		prefix + "loadstring(s) load(function() t[1] = not t[1] return t[1] and s end) end",
		"local h = string.rep('\\221\\127\\255\\255\\255', 2^20) for i = 1, 30 do pcall(cmsgpack.unpack, h) end",
		"local t = {} for i = 1, 100 do t[i] = {} t[i][32767] = 1 t[i] = nil end",
		"local h = string.rep('x', 2^22 - 8) return {h}", "local h = string.rep('x', 2^22 - 8) error(h)",
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			if i%10 != 0 {
				testenv.SkipUnlessAll(t)
			}
			most := watchGrowth()
			reply := run(r, body)
			if grown := most(); grown > o.MaxGrowthBytes {
				t.Errorf("%s: grew by %d MiB: %.100q", body, grown>>20, reply)
			}
			if strings.HasPrefix(reply, "-") && !strings.Contains(reply, "not enough memory") && !strings.HasPrefix(reply, "-ERR user_script:1: x") {
				t.Errorf("%s: %.200q", body, reply)
			}
			r.GiveBack()
		})
	}
}

// timingHost tells a script how long it has really run.
type timingHost struct {
	echoHost
	began time.Time
}

func (h *timingHost) Yield() time.Duration { return time.Since(h.began) }

// briefHost tells a script that it has only just begun.
type briefHost struct{ echoHost }

func (*briefHost) Yield() time.Duration { return 0 }

// A run reads the size of the heap only once it has had the time to take much memory, or has asked for much.
func TestBriefRunsNeedNoLook(t *testing.T) {
	o := Options{MaxStringBytes: 8 << 20, MaxGrowthBytes: 64 << 20}
	r := New(o)
	const count = "for i = 1, 500 do end"
	for body, looks := range map[string]bool{count: false, "local s = string.rep('x', 2^20) " + count: true} {
		if eval(r, body, 2, &briefHost{}); (r.guard.limit != 0) != looks {
			t.Errorf("%s: has looked: %t", body, !looks)
		}
	}
	most := watchGrowth()
	reply := eval(r, "local t = {} for i = 1, 1000 do t[i] = {} t[i][32767] = 1 end", 2, &timingHost{began: time.Now()})
	if grown := most(); grown > o.MaxGrowthBytes || !strings.Contains(string(reply), "not enough memory") {
		t.Errorf("grew by %d MiB: %.100q", grown>>20, reply)
	}
	r.GiveBack()
}

// What a script has let go is garbage, even if it was in a lent table.
func TestLentTablesHoldNoGarbage(t *testing.T) {
	r := New(Options{MaxStringBytes: 8 << 20, MaxGrowthBytes: 64 << 20})
	debug.FreeOSMemory()
	if got := run(r, "local function f() local t = {text = string.rep('x', 6 * 2^20)} end for i = 1, 16 do f() end return 1"); got != ":1\r\n" {
		t.Errorf("%.100q", got)
	}
	r.GiveBack()
}

// TestArgumentsCount: what a script is given counts as well.
func TestArgumentsCount(t *testing.T) {
	r := New(Options{MaxStringBytes: 1 << 20, MaxGrowthBytes: 64 << 20})
	p, err := r.Load([]byte("return 1"))
	if err != nil {
		t.Fatal(err)
	}
	w := resp.Writer{}
	word := make([]byte, 64<<20)
	debug.FreeOSMemory() // what other tests have left would be room for the script
	r.Run(p, nil, [][]byte{word}, &echoHost{}, &w)
	if !strings.HasPrefix(string(w.Buf), "-ERR not enough memory script: "+p.SHA()+", on @user_script:1.") {
		t.Errorf("%.200q", w.Buf)
	}
}

// TestDebt: the first script that leaves much memory behind asks for it to be given back, those after it count from where that
// one began, and once it was given back the account is settled.
func TestDebt(t *testing.T) {
	testenv.SkipUnlessAll(t)
	r := New(Options{})
	r.GiveBack()
	g := r.guard
	before := g.mappedBytes()
	do := func(body string) (owes bool) {
		p, err := r.Load([]byte(body))
		if err != nil {
			t.Fatal(err)
		}
		owes = r.Run(p, nil, nil, &echoHost{}, &resp.Writer{})
		return owes
	}
	if do("return #string.rep('x', 2^20)") {
		t.Error("a small script makes debts")
	}
	const large = "local t = {} for i = 1, 3 do t[i] = string.rep('x', 2^26) end return 1"
	if !do(large) {
		t.Fatal("192 MB were taken, and nothing is owed")
	}
	limit := g.limit
	if do(large) {
		t.Error("two ask for the memory to be given back")
	}
	if g.limit != limit || g.debts.Load() != 2 {
		t.Errorf("the second counts to %d, the first to %d; %d debts", g.limit, limit, g.debts.Load())
	}
	r.GiveBack()
	if left := g.mappedBytes() - before; left > debtBytes || g.debts.Load() != 0 {
		t.Errorf("%d MiB are left, %d debts", left>>20, g.debts.Load())
	}
	if !do(large) {
		t.Error("nothing is owed after it was given back once")
	}
	r.GiveBack()
}
