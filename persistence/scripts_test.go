package persistence

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/script/scriptlog"
)

// However many scripts an old Redis has collected, the reader holds little more than a server can store.
func TestReaderBoundsScriptsOfRedis(t *testing.T) {
	const scriptBytes, want = 1 << 20, scriptlog.MaxTotalBytes >> 20
	var fields []any
	for i := range want + 2 {
		text := fmt.Sprintf("return %02d", i) + strings.Repeat(" ", scriptBytes-len("return 00"))
		fields = append(fields, "\xfa\x03lua\x80"+string(binary.BigEndian.AppendUint32(nil, scriptBytes))+text)
	}
	file := rdbFile(9, fields...)
	_, found, _, err := readAll(file, RDBOptions{Databases: 1, Strict: true})
	must(t, err)
	if got := len(found.Scripts.Texts()); got != want {
		t.Errorf("the reader holds %d scripts of 1 MB, want %d", got, want)
	}
	if _, _, _, err := readAll(file[:scriptBytes/2], RDBOptions{Databases: 1}); err == nil {
		t.Error("a file that ends within a script is read without an error")
	}
}
