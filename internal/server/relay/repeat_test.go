package relay

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
)

func TestRepeatRefusal(t *testing.T) {
	const ping = "PING a\r\n"
	for name, c := range map[string]struct {
		pieces  []string
		repeats int
	}{
		"silence":       {nil, 0},
		"one command":   {[]string{ping}, 0},
		"a handshake":   {[]string{"HELLO 3\r\n", ping + "*1\r\n$4\r\nPI", "NG\r\n"}, 2},
		"malformed":     {[]string{ping, "*x\r\n", ping}, 0},
		"a full buffer": {[]string{strings.Repeat(ping, bufferBytes/len(ping)), ping}, bufferBytes/len(ping) - 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, conn := net.Pipe()
			go func() {
				defer conn.Close()
				repeatRefusal(t.Context(), conn, &refusal{NoMaster, "MASTERDOWN why"})
			}()
			go func() {
				for _, piece := range c.pieces {
					_, _ = io.WriteString(client, piece)
				}
			}()
			if got, _ := io.ReadAll(client); string(got) != strings.Repeat("-MASTERDOWN why\r\n", c.repeats) {
				t.Errorf("%s: got %q, want %d refusals", name, got, c.repeats)
			}
		})
	}
}
