package config

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

func TestBoundsOfAConfiguration(t *testing.T) {
	folder := t.TempDir()
	write(t, folder, "empty", "")
	write(t, folder, "fan15", "")
	for i := range 15 {
		write(t, folder, fmt.Sprint("fan", i), strings.Repeat(fmt.Sprintf("include fan%d\n", i+1), 4))
	}
	comment := func(bytes int) string { return "#" + strings.Repeat(" ", bytes-2) + "\n" }
	write(t, folder, "large", comment(1<<20))
	larges := strings.Repeat("include large\n", maxFileBytes>>20-1)
	largest := larges + comment(1<<20-len(larges))
	const tooOften = "files are included more than 10000 times in all"
	for name, c := range map[string]struct{ content, want string }{
		"the most files":      {strings.Repeat("include empty\n", maxIncludedFiles), "<nil>"},
		"one file more":       {strings.Repeat("include empty\n", maxIncludedFiles+1), tooOften},
		"patterns in vain":    {strings.Repeat("include none/*\n", maxIncludedFiles+1), tooOften},
		"exponential":         {"include fan0\n", tooOften},
		"the most bytes":      {largest, "<nil>"},
		"one byte more":       {largest + "\n", "files together are longer than 16777216 bytes"},
		"the longest line":    {comment(textfile.MaxLineBytes + 1), "<nil>"},
		"a line that is more": {"\n" + comment(textfile.MaxLineBytes+2), "at line 2: the line is longer than the maximum of 1 MiB"},
	} {
		write(t, folder, "main", c.content)
		config := Default()
		if err := config.Load([]string{filepath.Join(folder, "main")}, nil); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %.300v, want %s", name, err, c.want)
		}
	}
}

func TestSaveLinesTakeLinearMemory(t *testing.T) {
	const lines, maxBytesPerLine = 3000, 2000
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c, err := load(t, strings.Repeat("save 60 1\n", lines))
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) / lines; err != nil || len(c.Save) != lines || used > maxBytesPerLine {
		t.Errorf("got %v, %d points and %d bytes for each line", err, len(c.Save), used)
	}
}

func TestWarningsOfInvisibleCharactersAreBounded(t *testing.T) {
	for lines, want := range map[int]int{maxInvisibleWarnings: maxInvisibleWarnings, 3 * maxInvisibleWarnings: maxInvisibleWarnings + 1} {
		if c, err := load(t, strings.Repeat("requirepass a\u00a0b\n", lines)); err != nil || len(c.Warnings) != want {
			t.Errorf("%d lines: got %v and %d warnings, want %d", lines, err, len(c.Warnings), want)
		}
	}
}
