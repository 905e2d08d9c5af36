package script

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// A languageCase is a script and the values that it returns, as text.
type languageCase struct{ body, want string }

func (c languageCase) check(t *testing.T, run func(script string) string) {
	t.Helper()
	got := run(`local function show(...)
		local t = {} for i = 1, select('#', ...) do t[i] = tostring((select(i, ...))) end return table.concat(t, ' ')
	end return show((function(...) ` + c.body + ` end)())`)
	if _, text, _ := strings.Cut(got, "\r\n"); text != c.want+"\r\n" {
		t.Errorf("%.200s\n got %.200q\nwant %q", c.body, got, c.want)
	}
}

// numbered joins n copies of a format, each with its number.
func numbered(format string, n int, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i+1)
	}
	return strings.Join(parts, separator)
}

var languageCases = map[string][]languageCase{
	"multiple assignment": {
		{"local a,b=1,2 a,b=b,a return a,b", "2 1"},
		{"local a,b,c=1,2,3 a,b,c=b,c,a return a,b,c", "2 3 1"},
		{"local a,b=0,1 for i=1,10 do a,b=b,a+b end return a,b", "55 89"},
		{"local a,b=1,2 local function f() a,b=b,a end f() return a,b", "2 1"},
		{"local t,a={x=1},2 t.x,a=a,t.x return t.x,a", "2 1"},
		{"local t,i={},1 i,t[i]=2,'x' return i,t[1],t[2]", "2 x nil"},
		{"local t,i={},1 t[i],i='x',2 return i,t[1],t[2]", "2 x nil"},
		{"local t={} local u=t t.x,t=1,{} return u.x,t.x", "1 nil"},
		{"local t,a,v={},0,5 a,t.x=tostring(1),v return a,t.x", "1 5"},
		{"local t,a,b={},1,2 a,t.x,b=unpack{7,8,9} return a,t.x,b", "7 8 9"},
		{"local a,b=1,2 a,b=b return a,b", "2 nil"},
		{"local a,b=1 a=2,(function() b=a end)() return a,b", "2 1"},
		{"local a a,a=1,2 return a", "1"},
		{"local a=1 pcall(function() a,missing=2,3 end) return a", "1"},
	},
	"assignment to a local that the value uses": {
		{"return (function(a) a=tostring(a) return a end)(5)", "5"},
		{"return (function(a) local b=2 a=math.max(a,b) return a,b end)(1)", "2 2"},
		{"return (function(a) local b=2 a=a..'x' return a,b end)(1)", "1x 2"},
		{"return (function(s) local n=7 s=s:upper() return s,n end)('a')", "A 7"},
		{"return (function(...) local a,b=1,2 a=(...) return a,b end)(9)", "9 2"},
		{"local a,t=1,{2} a=(t[1] or 3) and a return a", "1"},
		{"local a,t=1,{} a=t[1] and 2 return a", "nil"},
		{"local a,b=1,2 a,b={a},{b} return a[1],b[1]", "1 2"},
	},
	"scope": {
		{"local f=tostring local f=function(x) return f(x)..'!' end return f(1)", "1!"},
		{"local type=function(x) return type(x) end return type(1)", "number"},
		{"local f=1 local f=(function() return f end) return f()", "1"},
		{"local function f(n) return n==0 and 'end' or f(n-1) end return f(3)", "end"},
		{"local n=0 repeat local done=n>1 n=n+1 until done return n", "3"},
	},
	"closures": {
		{"local f for i=1,2 do do local x=i f=function() return x end break end end local a,b,c,d,e=5,6,7,8,9 return f()", "1"},
		{"local f while true do if true then local x=1 f=function() return x end break end end local y=2 return f()", "1"},
		{"local f repeat do local x=1 f=function() return x end break end until false local y=2 return f()", "1"},
		{"local t,n={},0 repeat n=n+1 local x=n t[n]=function() return x end until x==2 return t[1](),t[2]()", "1 2"},
		{"local f pcall(function() local x=1 f=function() return x end error() end) pcall(tostring,2,3) return f()", "1"},
	},
	"numeric for": {
		{"local n=0 for i=1,'3' do n=n+i end return n", "6"},
		{"local t={} for i='0x3',' 1 ','-1' do t[#t+1]=i..type(i) end return unpack(t)", "3number 2number 1number"},
		{"return select(2,pcall(function() for i='x',{},{} do end end)):match(\"'for.*\")", "'for' initial value must be a number"},
		{"return select(2,pcall(function() for i=1,ARGV[1],{} do end end)):match(\"'for.*\")", "'for' limit must be a number"},
		{"return select(2,pcall(function() for i=1,2,nil do end end)):match(\"'for.*\")", "'for' step must be a number"},
	},
	"generic for": {
		{"do local a,b,c=1,2,3 end for k in next,{7} do return k end", "1"},
		{"do local a,b,c=1,2,3 end for k in function(...) return select(2,...)==nil end do return k end", "true"},
		{"for k in next,{7,8},1 do return k end", "2"},
		{"local n=0 for k in pairs{1,2} do break end n=n+1 if n>1 then return 'again' end return n", "1"},
	},
	"varargs": {
		{"local function f(...) return arg.n,arg[2] end local function g() return f(7,8) end return g()", "2 8"},
		{"local function f(a,...) return arg end local function g() return f(7,8) end return type(g())", "table"},
		{"return (function(...) local a,b,c=... return a,b,c,arg,(...) end)(1,2)", "1 2 nil nil 1"},
	},
	"constructors": {
		{"local t={" + numbered("%d", 50, ",") + ",unpack{51,52}} return #t,t[1],t[52]", "52 1 52"},
		{"local t={" + numbered("%d", 50, ",") + ",x=tostring(0),51} return #t,t[1],t.x", "51 1 0"},
		{"local t={1,x=tostring(2)} return #t,t[2],t.x", "1 nil 2"},
		{"local t={" + strings.Repeat("true,", 26000) + "7} return #t,t[26001]", "26001 7"},
	},
	"constants": {
		{"return (pcall(function() local t={} ;('x').y=1 end))", "false"},
		{"local t={" + numbered("'%d'", 300, ",") + "} t.x=1.5 function t:m(a) return self.x+a+0.25 end return t:m(1)", "2.75"},
		{"return nil or 2,1 and 'x',false and 1,true and unpack{3,4}", "2 x false 3"},
		{"local a=1 local function f() a=7 return 4 end return (nil or a)+f()", "11"},
		{"return 010,2^-1,-2^2,1e308*10,1/0,0/0~=0/0", "10 0.5 -4 inf inf true"},
	},
	"modulo": {
		{"local a=-4 return a%2,-4%2,a%3,4%-3,5.5%2", "0 0 2 -2 1.5"},
		{"local a=1 return a%0.1,1%0.1", "0 0"},
		{"local a=1e17 return a%7", "0"},
		{"local a=5%math.huge return a~=a", "true"},
		{"local t=setmetatable({},{__mod=function(a,b) return type(a) end}) return t%1,1%t,'7'%'4'", "table number 3"},
	},
	"yield": {
		{"local f=coroutine.wrap(function() local a,b=coroutine.yield() return a,b end) f() return f(1)", "1 nil"},
		{"local f=coroutine.wrap(function() return type((coroutine.yield())) end) f() return f()", "nil"},
		{"local f=coroutine.wrap(function() return coroutine.yield(1) end) return f(),f(2,3)", "1 2 3"},
		{"return (pcall(coroutine.wrap,coroutine.yield))", "false"},
		{"return coroutine.resume(coroutine.create(function() for k in coroutine.yield do end end))", noYield},
		{"return coroutine.resume(coroutine.create(function() table.sort({1,2},function() coroutine.yield() end) end))", noYield},
		{"return coroutine.resume(coroutine.create(function() return setmetatable({},{__index=coroutine.yield}).x end))", noYield},
	},
}

const noYield = "false attempt to yield across metamethod/C-call boundary"

func TestLanguage(t *testing.T) {
	r := New(Options{})
	for name, cases := range languageCases {
		t.Run(name, func(t *testing.T) {
			for _, c := range cases {
				c.check(t, func(script string) string { return run(r, script) })
			}
		})
	}
}

// TestRedisAgreesOnLanguage shows that the values which TestLanguage expects are Redis's.
func TestRedisAgreesOnLanguage(t *testing.T) {
	realredis.NeedReference(t)
	redis := connect(t, realredis.Start(t), 2)
	for _, cases := range languageCases {
		for _, c := range cases {
			c.check(t, func(script string) string { return string(redis.do("EVAL", script, "2", "k1", "k2", "a1", "a2")) })
		}
	}
}

// TestLanguageDifferences checks what docs/reference/redis.md and compat_test/CLAIMS.md list.
// The comments have Redis 7.0's values.
func TestLanguageDifferences(t *testing.T) {
	r := New(Options{})
	for _, c := range []languageCase{
		{"local a=0 return a*-1", "0"}, // -0
		{"local t=setmetatable({},{__newindex=function() end}) t[nil]=1 return 1", "1"},                              // an error
		{"return -setmetatable({},{__unm=function(...) return select('#',...) end})", "1"},                           // 2
		{"return (pcall(function() return setmetatable({},{__add=setmetatable({},{__call=type})})+1 end))", "false"}, // true
		{"return select('#',pcall(error,{}))", "2"},                                                                  // 3
		{"for k in next,{7},nil,4 do local x=5 return x end", "5"},                                                   // another register's value
		{"return loadstring('local goto'),loadstring('return 0x1p4'),(loadstring('--[=x'))", "nil nil nil"},          // functions
	} {
		c.check(t, func(script string) string { return run(r, script) })
	}
}

// TestFunctionLimits runs a function at each limit, and loads one just beyond it.
func TestFunctionLimits(t *testing.T) {
	r := New(Options{})
	for _, c := range []struct {
		problem string
		limit   int
		body    func(n int) string // returns n
	}{
		{"too many local variables", maxLocals, func(n int) string {
			return fmt.Sprintf("local %s = %s return a%d", numbered("a%d", n, ","), numbered("%d", n, ","), n)
		}},
		{"function or expression too complex", maxFrameRegisters, func(n int) string {
			return "return math.max(" + numbered("%d+1", n-1, ",") + ")"
		}},
		{"too many upvalues", maxUpvalues, func(n int) string {
			return numbered("local a%d=1", 150, " ") + " return (function() " + numbered("local b%d=1", n-150, " ") +
				" return (function() return " + numbered("a%d", 150, "+") + "+" + numbered("b%d", n-150, "+") + " end)() end)()"
		}},
		{"control structure too long", maxJump, func(n int) string {
			return "local s,i=0,1 if i then " + strings.Repeat("s=s+i ", n%2) +
				strings.Repeat("s=s+i+i ", n/2) + "end return s"
		}},
	} {
		if got := run(r, c.body(c.limit)); got != fmt.Sprintf(":%d\r\n", c.limit) {
			t.Errorf("%s: at the limit: %q", c.problem, got)
		}
		if got := run(r, c.body(c.limit+1)); !strings.Contains(got, "user_script:1: "+c.problem) {
			t.Errorf("%s: beyond the limit: %q", c.problem, got)
		}
	}
}
