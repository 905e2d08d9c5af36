package persistence

import (
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
)

const textHeaderFormat = "#cellserver bytes=%d records=%d clock=%d synced=%d crc="

// textBlock returns commands as releases up to 1.1.0 wrote them.
func textBlock(clockNanos int64, syncedBytes int, commands ...string) string {
	content := respOf(commands...)
	fields := fmt.Sprintf(textHeaderFormat, len(content), len(commands), clockNanos, syncedBytes)
	return fmt.Sprintf("%s%08x\r\n%s", fields, crc32.Checksum([]byte(fields+content), castagnoli), content)
}

// textBlocks is blocks for such an increment.
func textBlocks(t *testing.T, changes int) (*shop, string) {
	s, _ := blocks(t, changes)
	path := s.place.manifestPath()
	putFile(t, s.disk, "appendonlydir", path, strings.Replace(string(readFile(t, s.disk, path)), "type c", "type i", 1))
	content := textBlock(now, 0)
	for i := range changes {
		content += textBlock(now, len(content), "SELECT 0", fmt.Sprint("SET k", i, " ", withExpiry(later)))
	}
	return s, content
}

// Release 1.1.0 wrote this increment.
func TestTextBlocksAreRead(t *testing.T) {
	content := "#cellserver bytes=0 records=0 clock=1900000000000000000 synced=0 crc=1de198e3\r\n" +
		"#TS:1900000000\r\n" +
		"#cellserver bytes=198 records=2 clock=1900000000000000000 synced=79 crc=b66b6d70\r\n" +
		"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*5\r\n$3\r\nSET\r\n$1\r\nk\r\n$19\r\n1900000000000000001\r\n$4\r\nPXAT\r\n$13\r\n1900000000001\r\n" +
		"*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n*5\r\n$3\r\nSET\r\n$1\r\nk\r\n$19\r\n1900000100000000000\r\n$4\r\nPXAT\r\n$13\r\n1900000100000\r\n"
	content += textBlock(now, len(content), "DEL cellserver:repl-offset cellserver:repl-offset:1234", "DEL cellserver:rev cellserver:rev:5f:12:34")
	s := openShop(t, logOf(t, content), Settings{Policy: Always})
	s.set(3, "new", later)
	must(t, s.pass())
	got, loaded := s.reload()
	sameValues(t, got.tats, map[place]int64{{0, "k"}: now + 1, {3, "k"}: later, {3, "new"}: later})
	if loaded.Stream.Offset != 1234 || loaded.Revision.String() != "5f:12:34" || loaded.Warning() != "" {
		t.Errorf("%+v", loaded)
	}
}
