package script

import (
	"cmp"
	"math"

	"github.com/cellserver/cellserver/internal/sys/invariants"
	"github.com/cellserver/cellserver/resp"
	lua "github.com/yuin/gopher-lua"
)

// New returns a runtime without scripts.
func New(o Options) *Runtime {
	r := &Runtime{guard: newGuard()}
	r.Flush()
	r.SetLimits(o)
	r.applyLimits()
	r.sandbox, r.random = newSandbox(r), unseeded
	r.builtins = &r.sandbox.builtins
	r.guard.lender = &r.sandbox.lender
	return r
}

// SetLimits replaces the options that New was given. Any goroutine may call it. A script that is
// running keeps the old ones.
func (r *Runtime) SetLimits(o Options) {
	o.MaxStringBytes = cmp.Or(o.MaxStringBytes, DefaultMaxStringBytes)
	o.MaxGrowthBytes = cmp.Or(o.MaxGrowthBytes, DefaultMaxGrowthBytes)
	o.MaxProcessBytes = cmp.Or(o.MaxProcessBytes, math.MaxInt64)
	r.limits.Store(&o)
	r.resize(cmp.Or(o.MaxCacheBytes, DefaultMaxCacheBytes), min(MaxBodyBytes, int(o.MaxGrowthBytes/compileFactor)))
}

// applyLimits must be called between runs.
func (r *Runtime) applyLimits() {
	o := r.limits.Load()
	r.maxStringBytes = o.MaxStringBytes
	r.guard.setLimits(o.MaxGrowthBytes, o.MaxProcessBytes)
}

// Run runs a script and appends its reply, or the error that ended it, to w in w's version. Where the process has grown much by
// it, owes tells that GiveBack is to be called: not again before that has returned, whatever runs meanwhile.
func (r *Runtime) Run(p *Program, keys, args [][]byte, host Host, w *resp.Writer) (owes bool) {
	code := r.codeOf(p)
	r.host, r.version, r.nested, r.protections = host, 2, 0, 0
	r.json, r.arena.used = defaultJSON, arenaUse{}
	start := len(w.Buf)

	r.applyLimits()
	r.guard.begin(host)
	failure := r.protectedRun(code, keys, args, w)
	r.guard.end()
	stopped := r.guard.reason
	r.host = nil

	if stopped != nil {
		failure.text, failure.at = "ERR "+stopped.Error(), cmp.Or(failure.at, firstLine)
	}
	if failure.text != "" {
		host.Raised()
		w.Buf = w.Buf[:start]
		w.Error(failure.text + " script: " + p.SHA() + ", on " + failure.at + ".")
	}
	grown, owes := r.guard.settle()
	if stopped != nil || failure.machine || grown {
		r.sandbox.renew(r.guard)
	} else {
		r.sandbox.reset()
	}
	if cap(r.bytes) > keptBytes {
		r.bytes, r.words = nil, nil
	}
	if invariants.Enabled {
		r.scramble()
	}
	return owes
}

// scramble overwrites the memory that the next run reuses, so that whatever has outlived this run shows at once.
func (r *Runtime) scramble() {
	const junk = '#'
	for i := range r.arena.numbers {
		r.arena.numbers[i] = lua.LNumber(math.NaN())
	}
	for i := range r.arena.texts {
		r.arena.texts[i] = "a string that has outlived its run"
	}
	for _, reused := range [][]byte{r.arena.bytes[:], r.bytes[:cap(r.bytes)], r.spare[:cap(r.spare)]} {
		for i := range reused {
			reused[i] = junk
		}
	}
}

// failure is how a run ended, if not well.
type failure struct {
	text    string // the error, with its code
	at      string // where: @user_script:1
	machine bool   // the Lua machine itself broke
}

// protectedRun runs the script and converts its result. Whatever goes wrong comes back as a failure.
func (r *Runtime) protectedRun(code *lua.FunctionProto, keys, args [][]byte, w *resp.Writer) (f failure) {
	L := r.sandbox.L
	defer func() {
		if bug := recover(); bug != nil {
			f = failure{text: "ERR internal error of the script engine", at: firstLine, machine: true}
		}
	}()
	if !r.guard.fits(listBytes(keys) + listBytes(args)) {
		return failure{}
	}
	r.setWords(r.sandbox.keys, keys)
	r.setWords(r.sandbox.argv, args)
	r.sandbox.main.Proto = code
	L.Push(r.sandbox.protected)
	L.Push(r.sandbox.main)
	if err := L.PCall(1, 1, nil); err != nil {
		err := err.(*lua.ApiError)
		if text, ok := err.Object.(lua.LString); ok && !r.guard.fits(6*len(text)) { // each step to the reply copies it
			return failure{}
		}
		return newFailure(err)
	}
	c := replyConverter{r: r, w: w, start: len(w.Buf)}
	c.value(L.Get(-1), 0)
	L.SetTop(0)
	if c.tooLong {
		return failure{text: "ERR reply of the script is too long", at: firstLine}
	}
	return failure{}
}

func newFailure(err *lua.ApiError) failure {
	f := failure{at: err.StackTrace, machine: err.Type == lua.ApiErrorPanic}
	switch v := err.Object.(type) {
	case *lua.LTable:
		text, ok := toText(v.RawGetString("err"))
		if !ok {
			text = "ERR unknown error"
		}
		f.text = text
	default:
		text, ok := toText(v)
		if !ok {
			text = tostring(v)
		}
		f.text = "ERR " + machineText(text)
	}
	if f.text == "" {
		f.text = " " // Redis answers with an empty error
	}
	return f
}

// listBytes is what KEYS or ARGV takes.
func listBytes(list [][]byte) (n int) {
	for _, b := range list {
		n += len(b) + 32
	}
	return n
}

// setWords sets KEYS or ARGV.
func (r *Runtime) setWords(to *lua.LTable, words [][]byte) {
	partsOf(to).reserve(len(words), 0)
	for i, word := range words {
		r.add(r.sandbox.L, to, i+1, r.arena.text(word))
	}
}
