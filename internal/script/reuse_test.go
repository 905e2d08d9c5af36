package script

import (
	"reflect"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

func TestTableParts(t *testing.T) {
	ours, theirs := reflect.TypeFor[tableParts](), reflect.TypeFor[lua.LTable]()
	if ours.NumField() != theirs.NumField() {
		t.Fatalf("a table has %d fields, not %d", theirs.NumField(), ours.NumField())
	}
	for i := range ours.NumField() {
		if a, b := ours.Field(i), theirs.Field(i); a.Name != b.Name || a.Type != b.Type || a.Offset != b.Offset {
			t.Errorf("field %d is %s %v, not %s %v", i, b.Name, b.Type, a.Name, a.Type)
		}
	}
}

// Whatever a run leaves in its tables, the next one gets what a new runtime gives.
func TestRunsLeaveNoTrace(t *testing.T) {
	const look = `local seen = {}
		for _, t in ipairs({KEYS, ARGV, {}, {b = 1, a = 2}, redis.call('x'), cjson.decode('{"b":1,"a":2}'), cjson.decode('[]'), {}}) do
			seen[#seen + 1] = #t .. type(getmetatable(t)) .. tostring(t.a) .. tostring(t[0]) .. tostring(t[9])
			for k, v in pairs(t) do seen[#seen + 1] = k .. '=' .. v end
		end
		return seen`
	want := run(New(Options{}), look)
	if !strings.Contains(want, "b=1") {
		t.Fatalf("%q", want)
	}
	r := New(Options{})
	for _, spoil := range []string{
		"t.a = 1 t.b = 2", "t.a = 1 t.a = nil", "t[0] = 1", "t[9] = 1", "t[40] = 1", "t[true] = 1", "table.insert(t, 1) table.remove(t)",
		"for i = 1, 20 do t['k' .. i] = i end", "setmetatable(t, {__index = function() return 1 end})",
	} {
		for _, end := range []string{"", "error('x')", "string.rep('x', 2^30)"} {
			run(r, "local all = {KEYS, ARGV"+strings.Repeat(", {}", maxLent)+"} for _, t in ipairs(all) do "+spoil+" end "+end)
			if got := run(r, look); got != want {
				t.Errorf("after %s %s: %q, want %q", spoil, end, got, want)
			}
		}
	}
}

// Values stay what they are while a run makes more than its arena holds.
func TestArenaKeepsValues(t *testing.T) {
	r := New(Options{})
	for _, length := range []string{"0", "10", "500", "4095", "4096"} {
		got := run(r, `local texts, numbers, pad = {}, {}, string.rep('x', `+length+`)
			for i = 1, 200 do texts[i], numbers[i] = i .. pad, tonumber(i .. '.5') end
			for i = 1, 200 do
				if texts[i] ~= string.format('%d', i) .. pad or numbers[i] ~= i + 0.5 then return i end
			end
			return 0`)
		if got != ":0\r\n" {
			t.Errorf("with strings of %s bytes, this value has changed: %q", length, got)
		}
	}
}

func TestLogOutlivesRun(t *testing.T) {
	r, host := New(Options{}), new(echoHost)
	eval(r, "redis.log(3, KEYS[1] .. 'first')", 2, host)
	if run(r, "return KEYS[1] .. 'other'"); host.log[0] != "k1first" {
		t.Errorf("the line has become %q", host.log[0])
	}
}
