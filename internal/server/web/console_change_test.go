package web

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

func TestChangeReadsTheEndOfItsTransaction(t *testing.T) {
	const read = `["WATCH" "cl:{a}"] ["CL.USAGE" "a" "api"] ["MULTI"]`
	const all = read + ` ["CL.RESET" "a" "api" "BAN"] ["EXEC"]`
	request := `{"ID":"a","Policy":"api","Version":"` + versionOf(nil) + `","Commands":[["CL.RESET","api","BAN"]]}`
	for _, row := range []struct {
		replies       []string
		heard, answer string
	}{
		{[]string{"+OK", "+QUEUED", "*1\r\n:1"}, all, `{"outdated":false}`},
		{[]string{"+OK", "+QUEUED", "*-1"}, all, `{"outdated":true}`},
		{[]string{"+OK", "+QUEUED", "*1\r\n-ERR syntax error"}, all, "ERR syntax error"},
		{[]string{"+OK", "-READONLY replica", "-EXECABORT discarded"}, all, "READONLY"},
		{[]string{"-BUSY script"}, read, "BUSY"},
	} {
		heard := make(chan string, 1)
		_, address := open(t, Options{
			ACL:    users(t),
			Accept: answering(heard, append([]string{"+OK", "*0"}, row.replies...)...), View: func() *cluster.View { return nil },
		})
		_, body := dial(t, address).send(t, "POST", "/change", request, nil)
		if got := <-heard; got != row.heard || !strings.Contains(body, row.answer) {
			t.Errorf("%q: the server got %s, and the page %s", row.replies, got, body)
		}
	}
}
