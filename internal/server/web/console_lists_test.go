package web

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

// TestListRequestsAreBounded: a request stops early, and says where the next one goes on.
func TestListRequestsAreBounded(t *testing.T) {
	list := func(n int, element string) string { return fmt.Sprintf("*%d", n) + strings.Repeat("\r\n"+element, n) }
	usage := func(limits int) string { return "*2\r\n+policies\r\n*1\r\n*2\r\n+limits\r\n" + list(limits, "*0") }
	ids := `{"IDs":["a"` + strings.Repeat(`,"a"`, maxRows) + `]}`
	for _, row := range []struct {
		path, request, reply string
		commands             int
	}{
		{"/scan", `{}`, "*2\r\n+7\r\n*0", maxScanSteps},
		{"/scan", `{}`, "*2\r\n+7\r\n" + list(maxScanIDs/2, "+a"), 2},
		{"/rows", ids, usage(1), maxRows},
		{"/rows", ids, usage(maxRowLimits), 1},
		{"/rows", ids, usage(maxRowLimits - 1), 3},
	} {
		heard := make(chan string, 1)
		_, address := open(t, Options{
			Accept: answering(heard, slices.Repeat([]string{row.reply}, maxRows+1)...), View: func() *cluster.View { return nil },
		})
		_, body := dial(t, address).send(t, "POST", row.path, row.request, nil)
		var answer struct {
			Cursor string
			Rows   []customerRow
		}
		if err := json.Unmarshal([]byte(body), &answer); err != nil || answer.Cursor != "7" && len(answer.Rows) != row.commands {
			t.Errorf("%s: %.200s %v", row.path, body, err)
		}
		if got := strings.Count(<-heard, `["CL.`); got != row.commands {
			t.Errorf("%s sent %d commands, want %d", row.path, got, row.commands)
		}
	}
}
