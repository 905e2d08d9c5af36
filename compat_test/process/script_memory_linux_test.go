package process_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The memory that a script may use, as promised in docs/operate/memory.md.
const (
	scriptGrowthBytes = 1 << 30
	// leftBytes is what may be left some seconds after the script.
	leftBytes = 64 << 20
)

// greedyScripts use all the memory that they can get, each in a different way.
var greedyScripts = []string{
	"local s = 'x' while true do s = s .. s end",
	"local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 2^26 - i) end",
	"local s = string.rep('x', 2^25) for i = 1, 100 do redis.call('echo', s) end error('x')",
	"local s = string.rep('\\1', 2^23) local t = {} for i = 1, 1e9 do t[i] = cjson.encode({s, i}) end",
	"local s, t = string.rep('x', 2^22), {} for i = 1, 20 do t[i] = s end return t",
}

// heavyGreedyScripts are more of them, of which CI runs some, chosen at random. Most run for seconds.
var heavyGreedyScripts = []string{
	"local t = {} for i = 1, 1e9 do t[i] = tostring(i) .. 'xxxxxxxxxxxxxxxxxxxxxxxx' end",
	"local t = {} for i = 1, 1e9 do t[i] = {} t[i][32767] = 1 end",
	"local t = {} for i = 1, 1e9 do t = {} t[32767] = 1 t = {} t[32767] = 1 t = {} t[32767] = 1 t = {} t[32767] = 1 if i == 300 then error('x') end end",
	"local t = {} for i = 1, 1e9 do t['k' .. i] = i end",
	"local t = {} for i = 1, 1e9 do t[#t + 1] = coroutine.create(function() end) end",
	"local s = string.rep('x', 2^26 - 64) local t = {} for i = 1, 1e9 do t[i] = cmsgpack.pack({s, i}) end",
	"local s = string.rep('x', 2^26) local t = {} for i = 1, 1e9 do t[i] = s:upper():reverse() end",
	"local s = string.rep('x', 2^25) local t = {} for i = 1, 1e9 do t[i] = s:gsub('$', s) end",
	"local s = string.rep('x', 2^25) local t = {} for i = 1, 1e9 do t[i] = table.concat({s, s}) end",
	"local s = string.rep('x', 2^24) local t = {} for i = 1, 1e9 do t[i] = string.format('%s%q', s, s) end",
	"local s = string.rep('x', 2^25) local t = {} for i = 1, 1e9 do t[i] = struct.pack('ss', s, s) end",
	"local s = string.rep('\\221\\127\\255\\255\\255', 2^22) for i = 1, 1e3 do pcall(cmsgpack.unpack, s) end error('x')",
	"local s = '[' .. string.rep('[1],', 2^23) .. '1]' return cjson.decode(s)",
	"local s = string.rep('x', 2^26) for i = 1, 100 do pcall(error, s) pcall(assert, false, s) pcall(tonumber, s) pcall(function() return cjson.null[s] end) end error(s)",
	"local s, t = string.rep('x', 2^26), {} for i = 1, 7000 do t[i] = s end return redis.call('echo', unpack(t))",
	"local s, t = string.rep('x', 2^26), {} for i = 1, 7000 do t[i] = s end return redis.log(redis.LOG_WARNING, unpack(t))",
	"local function f(n, ...) if select('#', ...) > 30000 then local t = {} for i = 1, 1e9 do t[i] = {...} end end return f(n, n, n, n, n, n, n, n, n, n, n, ...) end f(1)",
	"cjson.encode_max_depth(2^31-1) local t = {} for i = 1, 99999 do t = {t} end for i = 1, 20 do cjson.encode(t) end error('x')",
}

const heavyGreedyScriptsAtOnce = 2

// TestScriptMemory runs scripts that want all memory, one after the other: each fails, the server
// has grown by no more than promised, and it returns the memory afterwards.
func TestScriptMemory(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	runGreedyScripts(t)
}

func BenchmarkScriptMemory(b *testing.B) {
	for b.Loop() {
		p := runGreedyScripts(b)
		grown := harness.PeakResidentBytes(b, p.Command.Process.Pid) - p.rss
		testenv.Report(b, harness.Mebibytes(grown), harness.Mebibytes(scriptGrowthBytes), "MiB-grown")
		p.reportLeft(b)
	}
}

func runGreedyScripts(t testing.TB) memoryProbe {
	var scripts []string
	if harness.Heavy {
		for _, i := range rand.Perm(len(heavyGreedyScripts))[:heavyGreedyScriptsAtOnce] {
			scripts = append(scripts, heavyGreedyScripts[i])
		}
	}
	scripts = append(scripts, greedyScripts...)
	p := startMemoryProbe(t)
	c := respclient.New(p.Dial())
	for _, body := range scripts {
		if reply, err := c.Do("EVAL", body, "0"); !strings.HasPrefix(reply.Raw, "-ERR ") {
			t.Fatalf("%s: %.200q %v", body, reply.Raw, err)
		}
		if grown := p.grown(); grown > scriptGrowthBytes {
			t.Errorf("%s: the process grew by %d MiB", body, grown>>20)
		}
	}
	p.givesBack()
	return p
}
