package script

import (
	"math"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// This file makes numbers and strings without allocating. Go puts each into an allocation of its own to make it a
// lua.LValue, and a string's bytes into a second one.

// maxSmallInteger is the largest integer whose value is made once and for all.
const maxSmallInteger = 1000

var smallIntegers = func() (values [maxSmallInteger + 1]lua.LValue) {
	for i := range values {
		values[i] = lua.LNumber(i)
	}
	return values
}()

// numberValue saves the allocation for a small integer. It does not take -0 for one.
func numberValue(f float64) lua.LValue {
	if i := int64(f); float64(i) == f && uint64(i) <= maxSmallInteger && !math.Signbit(f) {
		return smallIntegers[i]
	}
	return lua.LNumber(f)
}

// An arena holds the first numbers and strings of a run, and the next run overwrites them. So whatever is to outlive
// a run must be copied. Further values come from the heap.
type arena struct {
	numbers [64]lua.LNumber
	texts   [64]lua.LString
	bytes   [4 << 10]byte
	used    arenaUse
}

type arenaUse struct{ numbers, texts, bytes int }

func (a *arena) number(f float64) lua.LValue {
	if a.used.numbers == len(a.numbers) {
		return numberValue(f)
	}
	n := &a.numbers[a.used.numbers]
	*n = lua.LNumber(f)
	a.used.numbers++
	return referTo(lua.LNumber(0), unsafe.Pointer(n))
}

// text returns a copy of the bytes as a string.
func (a *arena) text(b []byte) lua.LValue {
	free := a.bytes[a.used.bytes:]
	if a.used.texts == len(a.texts) || len(b) >= len(free) {
		return lua.LString(b)
	}
	text := &a.texts[a.used.texts]
	*text = lua.LString(unsafe.String(&free[0], copy(free, b)))
	a.used.texts++
	a.used.bytes += len(b)
	return referTo(lua.LString(""), unsafe.Pointer(text))
}

// referTo returns a value of the example's type that is stored at p, as the machine makes its own numbers.
func referTo(example lua.LValue, p unsafe.Pointer) lua.LValue {
	(*struct{ kind, data unsafe.Pointer })(unsafe.Pointer(&example)).data = p
	return example
}
