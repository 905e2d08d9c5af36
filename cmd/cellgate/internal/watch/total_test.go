package watch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

func TestLargestFilesTogether(t *testing.T) {
	const files = maxTotalBytes / rules.MaxFileBytes
	folder := t.TempDir()
	add := func(number int, size int64) {
		path := filepath.Join(folder, fmt.Sprint(number))
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range files {
		add(i, rules.MaxFileBytes)
	}
	if found := scan([]string{folder}, false); len(found) != files {
		t.Errorf("at the bound: found %d files, want %d", len(found), files)
	}
	add(files, 1)
	want := folder + ": the rule files together are larger than 256 MiB"
	if _, err := Read([]string{folder}, false); fmt.Sprint(err) != want {
		t.Errorf("past the bound: got %.200v, want %s", err, want)
	}
}
