package script

import (
	"strings"
	"testing"
)

// A name is a constant only where it means the global, and the field that a library really has.
func TestBuiltinsAsConstants(t *testing.T) {
	r := New(Options{})
	for body, want := range map[string]string{
		"local math = {max = math.min} return math.max(1, 2)":                                ":1",
		"local function f(tonumber) return tonumber('1') end return f(string.rep)":           "bad argument #2",
		"local KEYS = {7} return (function() return KEYS[1] end)()":                          ":7",
		"do local ARGV = {} end return #ARGV":                                                ":2",
		"KEYS.max = 3 return KEYS.max":                                                       ":3",
		"local n local redis = {call = function() n = 4 end} redis.call('x') return n":       ":4",
		"local max = 'min' return math[max](1, 2)":                                           ":1",
		"return math.max == _G.math.max and redis.call == loadstring('return redis.call')()": ":1",
		"return math.missing == nil":                                                         ":1",
		"return _G.missing":                                                                  "nonexistent global variable 'missing'",
		"math.max = nil":                                                                     "Attempt to modify a readonly table",
		"redis.call({})":                                                                     badWordText,
		"local n = 0 for _ in pairs(_G) do n = n + 1 end return n > 20 and _G.KEYS == KEYS":  ":1",
	} {
		if got := run(r, body); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %s", body, got, want)
		}
	}
}

func TestUnheardCallRaisesError(t *testing.T) {
	for _, library := range []string{"redis", "server"} {
		got := string(eval(New(Options{}), "\n"+library+".call('x') return 1", 2, &echoHost{reply: []byte("-WRONGTYPE no\r\n")}))
		if !strings.HasPrefix(got, "-WRONGTYPE no script: ") || !strings.HasSuffix(got, "user_script:2.\r\n") {
			t.Errorf("%s.call: %q", library, got)
		}
	}
}
