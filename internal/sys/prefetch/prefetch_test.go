package prefetch

import (
	"bytes"
	"slices"
	"testing"
	"unsafe"
)

// Each version takes any number of addresses, of any alignment, and changes nothing. The portable one
// would fault on the nil behind them.
func TestAll(t *testing.T) {
	All(nil)
	memory := bytes.Repeat([]byte{1, 2, 3}, 1000)
	want := bytes.Clone(memory)
	var addresses []unsafe.Pointer
	for at := len(memory) - 1; at >= 0; at -= 61 {
		addresses = append(addresses, unsafe.Pointer(&memory[at]))
		given := append(slices.Clone(addresses), nil)[:len(addresses)]
		if All(given); !slices.Equal(given, addresses) || !bytes.Equal(memory, want) {
			t.Fatalf("%d addresses: they or the memory have changed", len(addresses))
		}
	}
}
