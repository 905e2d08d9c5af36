package web

import (
	"errors"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/topk"
)

// This file carries key names between the server and the console's page. A key is any bytes, but JSON
// holds only Unicode, an input field drops newlines, and many characters are invisible. So a name
// that is not plain text travels, and is shown, in double quotes with Go's escapes.

var errConsoleQuotes = errors.New(`a name that begins with " must end with one, ` +
	`and may have escapes such as \n, \xff, \" and \\ in between`)

// A consoleKey is a key of CL.TOP's reply.
type consoleKey struct {
	Name string `json:"name"` // as quoteKey writes it
	// Inexact is "cut" or "masked" if Name is not the key's whole name, and so may be another key's.
	Inexact string `json:"inexact,omitempty"`
	Score   *int64 `json:"score,omitempty"`
	// Customer, as quoteKey writes it, and Limit are set for the counter of a policy.
	Customer string `json:"customer,omitempty"`
	Limit    string `json:"limit,omitempty"`
}

// quoteKey returns a plain name as it is, and any other in quotes.
func quoteKey(key string) string {
	quoted := strconv.Quote(key)
	escapedInPlainText := strings.Count(key, `\`) + strings.Count(key, `"`)
	printable := len(quoted) == len(key)+escapedInPlainText+len(`""`)
	if printable && key != "" && key[0] != '"' && key == strings.TrimSpace(key) {
		return key
	}
	return quoted
}

// unquoteKey reverses quoteKey. Without quotes a backslash is no escape, so a pasted name such as
// CORP\nancy means itself.
func unquoteKey(name string) (string, error) {
	if !strings.HasPrefix(name, `"`) {
		return name, nil
	}
	key, err := strconv.Unquote(name)
	if err != nil {
		return "", errConsoleQuotes
	}
	return key, nil
}

// consoleKeys describes the keys in a reply of CL.TOP. masked says that top-keys-privacy applied.
func consoleKeys(reply []any, masked bool) (keys []consoleKey) {
	for _, element := range reply {
		switch element := element.(type) {
		case string:
			key := consoleKey{Name: quoteKey(element)}
			if masked {
				key.Inexact = "masked"
			} else if len(element) > topk.MaxKeyBytes { // notify.CutMark proves nothing: a name may end so
				key = consoleKey{Name: quoteKey(element[:topk.MaxKeyBytes]), Inexact: "cut"}
			} else if id, policyName, limitName, ok := policy.Identity([]byte(element)); ok {
				key.Customer, key.Limit = quoteKey(string(id)), quoteKey(policyName+" "+limitName)
			}
			keys = append(keys, key)
		case int64:
			keys[len(keys)-1].Score = &element
		}
	}
	return keys
}

// rank runs CL.TOP for a request with Quoted.
func (p *Port) rank(client *consoleClient, words []string) (answer consoleAnswer, err error) {
	masks := func() bool { return p.Config().TopKeysPrivacy != "no" }
	masked := masks() // asked before and after, since CONFIG SET may come in between
	answer.Reply, err = client.do(words...)
	list, _ := answer.Reply.([]any)
	answer.Keys = consoleKeys(list, masked || masks())
	return answer, err
}
