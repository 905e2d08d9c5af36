package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// This file has the functions that code calls where the machine's instruction differs from Lua's.

// These functions are constants of the code, which no script sees. So is concat, which needs its Runtime: see builtins.
var (
	lengthFunction    = &lua.LFunction{IsG: true, GFunction: length}
	moduloFunction    = &lua.LFunction{IsG: true, GFunction: modulo}
	forBoundsFunction = &lua.LFunction{IsG: true, GFunction: forBounds}
)

// concat is the operator .. for two or more operands.
func (r *Runtime) concat(L *lua.LState) int {
	n := L.GetTop()
	total := 0
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			total += len(v)
		case lua.LNumber:
			total += numberBytes
		default:
			return r.concatByMetatables(L, n)
		}
	}
	r.bound(L, total-n*numberBytes) // the digits of numbers are not known yet
	buffer := r.room(L, r.buffer(), total)
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			buffer = append(buffer, v...)
		case lua.LNumber:
			buffer = appendNumber(buffer, float64(v), numberDigits)
		}
	}
	r.guard.charge(L, len(buffer))
	return r.pushText(L, buffer)
}

// concatByMetatables works from right to left, as the operator does.
func (r *Runtime) concatByMetatables(L *lua.LState, n int) int {
	right := L.Get(n)
	for i := n - 1; i > 0; i-- {
		left := L.Get(i)
		a, okA := toText(left)
		b, okB := toText(right)
		if okA && okB {
			r.bound(L, len(a)+len(b))
			r.guard.charge(L, len(a)+len(b))
			r.guard.allocate(L, len(a)+len(b))
			right = lua.LString(a + b)
			continue
		}
		handler := L.GetMetaField(left, "__concat")
		if handler == lua.LNil {
			handler = L.GetMetaField(right, "__concat")
		}
		if handler == lua.LNil {
			if okA {
				left = right
			}
			raise(L, "attempt to concatenate a %s value", left.Type())
		}
		L.Push(handler)
		L.Push(left)
		L.Push(right)
		L.Call(2, 1)
		right = L.Get(-1)
		L.Pop(1)
	}
	L.Push(right)
	return 1
}

// modulo is the operator %. The machine's is C's fmod with the sign corrected, which gives -0 for
// -4%2, and other values than Lua for fractions, infinity and numbers beyond 2^53.
func modulo(L *lua.LState) int {
	a, okA := L.Get(1).(lua.LNumber)
	b, okB := L.Get(2).(lua.LNumber)
	if okA && okB {
		L.Push(numberValue(remainder(float64(a), float64(b))))
		return 1
	}
	if t, ok := L.Get(1).(*lua.LTable); ok {
		if handler := L.GetMetaField(t, "__mod"); handler != lua.LNil {
			L.Insert(handler, 1)
			L.Call(2, 1)
			return 1
		}
	}
	return arithmeticEvents["__mod"](L)
}

// remainder is Lua 5.1's definition of %. The conversion keeps Go from fusing the product with the
// subtraction, so that all processors give the same result.
func remainder(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }

// forBounds converts the initial value, the limit and the step of a for loop: the machine takes no
// strings for them.
func forBounds(L *lua.LState) int {
	for i, name := range [...]string{"initial value", "limit", "step"} {
		v := L.Get(i + 1)
		if _, ok := v.(lua.LNumber); ok {
			continue
		}
		n, ok := toNumber(v)
		if !ok {
			raise(L, "'for' %s must be a number", name)
		}
		L.Replace(i+1, n)
	}
	return 3
}

// length is the operator #.
func length(L *lua.LState) int {
	switch v := L.Get(1).(type) {
	case lua.LString:
		L.Push(numberValue(float64(len(v))))
	case *lua.LTable:
		L.Push(numberValue(float64(tableLength(v))))
	default:
		raise(L, "attempt to get length of a %s value", v.Type())
	}
	return 1
}

// tableLength goes on where the machine's array ends, by doubling and halving: any n is right that has a value, and n+1 has none.
func tableLength(t *lua.LTable) int {
	n := t.Len()
	if n < maxArrayIndex-1 {
		return n
	}
	end := 2 * n
	for t.RawGet(lua.LNumber(end)) != lua.LNil {
		n, end = end, 2*end
	}
	for end-n > 1 {
		if middle := (n + end) / 2; t.RawGet(lua.LNumber(middle)) != lua.LNil {
			n = middle
		} else {
			end = middle
		}
	}
	return n
}
