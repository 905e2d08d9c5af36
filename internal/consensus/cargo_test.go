package consensus

import (
	"math"
	"net"
	"reflect"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

// TestKeysArePacked: a cargo arrives as it was sent, and so does the request behind it.
func TestKeysArePacked(t *testing.T) {
	t.Parallel()
	from, to := net.Pipe()
	sender, receiver := newLink(from), newLink(to)
	for _, keys := range [][]Key{
		nil,
		{{[]byte("{user:17}:minute"), 1_800_000_000_000_000_000}},
		{{[]byte{}, 0}, {[]byte("\x00\xff\"<\n{"), math.MaxInt64}, {make([]byte, 65535), 1}},
	} {
		for _, q := range []*request{{Cargo: &Cargo{Job: "j", Since: 7, Keys: keys}}, {Change: &cluster.Change{Action: cluster.End, Job: "j"}}} {
			sent := make(chan error)
			go func() { sent <- sender.send(q) }()
			if got, err := receiver.receive(); err != nil || !reflect.DeepEqual(got, q) {
				t.Errorf("%v: %+v, not %+v", err, got, q)
			}
			if err := <-sent; err != nil {
				t.Error(err)
			}
		}
	}
}

// TestDamagedKeys: whatever is cut off or made up is an error or keys, and nothing ends the process.
func TestDamagedKeys(t *testing.T) {
	t.Parallel()
	packed := pack([]Key{{[]byte("k"), 1}, {[]byte("key"), 2}})
	for end := 1; end < len(packed); end++ {
		if _, err := unpack(packed[:end]); (err == nil) != (end == len("\x01k")+tatBytes) {
			t.Errorf("%d bytes: %v", end, err)
		}
	}
	for _, packed := range []string{"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"} {
		if _, err := unpack([]byte(packed)); err == nil {
			t.Errorf("%q is accepted", packed)
		}
	}
}

// TestDamagedCargo: a cargo that is cut off is an error, and so is a length that can't be.
func TestDamagedCargo(t *testing.T) {
	t.Parallel()
	for _, text := range []string{`{"Cargo":{"Keys":3}}ab`, `{"Cargo":{"Keys":-5}}`, `{"Cargo":{"Keys":"AWsBAAAAAAAAAA=="}}`} {
		from, to := net.Pipe()
		go func() {
			_, _ = from.Write([]byte(text))
			_ = from.Close()
		}()
		if q, err := newLink(to).receive(); err == nil {
			t.Errorf("%q is accepted: %+v", text, q.Cargo)
		}
	}
}

// TestStringsArePacked: they arrive beside the TATs, and the request behind them does too.
func TestStringsArePacked(t *testing.T) {
	t.Parallel()
	from, to := net.Pipe()
	sender, receiver := newLink(from), newLink(to)
	strings := []StringKey{{[]byte{}, []byte{}, math.MaxInt64}, {[]byte("k"), make([]byte, 16<<10), 1}}
	for _, keys := range [][]Key{nil, {{[]byte("tat"), 1}}} {
		q, sent := &request{Cargo: &Cargo{Job: "j", Keys: keys, Strings: strings}}, make(chan error)
		go func() { sent <- sender.send(q) }()
		if got, err := receiver.receive(); err != nil || <-sent != nil || !reflect.DeepEqual(got, q) {
			t.Errorf("with %d TATs: %v, or another cargo", len(keys), err)
		}
	}
	packed := packStrings([]StringKey{{[]byte("key"), []byte("value"), 1}})
	for end := 1; end < len(packed); end++ {
		if _, err := unpackStrings(packed[:end]); err == nil {
			t.Errorf("%d bytes are accepted", end)
		}
	}
}
