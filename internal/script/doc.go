// Package script runs Lua scripts as Redis 7.0 does: EVAL, EVALSHA and SCRIPT are built on it. It knows nothing of the
// server. Commands go out through a [Host], the reply goes to a resp.Writer.
//
// # A run
//
//	body -> Load: shebang, parse, fold, generate code -> Program, cached by SHA1, its code for as long as there is room
//	Run: KEYS, ARGV -> function call -> redis.call -> Host.Call -> RESP bytes -> Lua value
//	                                 -> result -> RESP in the client's version
//
// One [Runtime] has one Lua state and one goroutine at a time in it, so that a
// run costs no setup. No script sees what another has done: globals and libraries are read-only, and settings (RESP
// version, cjson's options) are reset before each run. Only the state of math.random carries over, as in Redis.
//
// So code has the libraries as constants (builtins.go), and each run reuses the memory of the last one's first tables,
// numbers and strings (reuse.go, values.go). No Lua value, and no string taken from one, may be kept beyond its run.
//
// # The machine
//
// The Lua machine is github.com/yuin/gopher-lua. It differs from Lua 5.1 in
// many details (number formats, patterns, errors, lengths) and its libraries
// trust the script. Therefore all libraries here are our own. So is the code
// generator, for gopher-lua's computes wrong values. It takes the tree of
// gopher-lua's parser, and emits the machine's instructions with Lua 5.1's order
// of evaluation. a..b, #a, a%b and the bounds of a for loop become calls of
// hidden functions that do as Redis's Lua does (operators.go). What is called
// protected runs on a thread of its own (protect.go), and lists from replies
// have a form of their own where they are long (longtable.go).
//
// # Bounds
//
// Before each instruction the machine checks its context for whether to go on: that is our hook (guard.go). The hook
// sees [Runtime.Kill] at once, and looks at how much memory the process has from the system. That takes a microsecond,
// so a script has a credit between two looks: each instruction is charged with the most that it can take, and a library
// function asks before it takes memory, or works for long. A run that is too brief to have taken much needs no look.
//
// A script ends with an error when it is killed, when a string
// passes [Options].MaxStringBytes, when the process would grow by MaxGrowthBytes, or when a stack, a pattern, a nesting
// or the script itself passes the limits in limits.go. Time is not limited here: the server decides how long a script
// may run, and calls Kill.
//
// The Go runtime keeps the memory of a large script as garbage, for minutes if the server is idle: [Runtime.Run] tells
// when to call GiveBack.
//
// # Largest sizes
//
//	functions in a script          5,000
//	constants in a script          10,000
//	local variables in a function  200
//	upvalues of a function         255
//	a string or a reply            64 MB
//	values on the stack            65,536
//	depth of calls                 2,000; 200 in a coroutine or inside more than eight pcalls
//
// A script that needs too much memory fails with ERR not enough memory. It fails somewhat before it
// reaches the limit. With the limit of 1 GB, the server collects garbage once the script has grown the
// process by 768 MB. If the collection frees less than 128 MB of that, the script fails. With a lower
// limit, both numbers shrink in proportion.
//
// A loaded script takes the length of its text plus 300 bytes. Its compiled code is cached separately.
//
// # Small differences from Redis
//
// The version constants say 7.0.15. Valkey's own constants are only in the table server, and the
// internal error handlers are missing. string.dump is refused, and os.clock counts elapsed time
// instead of CPU time. Powers may differ in their last digits.
package script
