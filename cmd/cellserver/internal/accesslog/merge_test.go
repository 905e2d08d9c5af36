package accesslog

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

// The sort window hides a wrong order of batches in all but the longest logs, so this looks at the merge itself.
func TestMergeTakesTheEarliestBatch(t *testing.T) {
	const files, batches = 3, 5
	var inputs []Input
	for file := range files {
		text := "ip,ts\n"
		for line := range batches * batchCalls {
			text += fmt.Sprintf("a,%d\n", noon+line*(file+1)) // each file has its own pace
		}
		inputs = append(inputs, Input{fmt.Sprint(file), func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }})
	}
	var m merge
	defer m.close()
	if err := m.open(&Log{names: parsedNames{}, missing: map[string]error{}}, inputs); err != nil {
		t.Fatal(err)
	}
	var starts []int64
	for m.Len() > 0 {
		if err := m.step(func(_ string, batch []entry) { starts = append(starts, earliest(batch)/1e9-noon) }); err != nil {
			t.Fatal(err)
		}
	}
	if len(starts) < files*batches || !slices.IsSorted(starts) {
		t.Errorf("the batches begin at the seconds %v, want at least %d in rising order", starts, files*batches)
	}
}
