package web

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policykey"
	"github.com/cellserver/cellserver/internal/topk"
)

// This file carries key names between the server and the console's page. A key is any bytes, but JSON
// holds only Unicode, an input field drops newlines, and many characters are invisible. So a name
// that is not plain text travels, and is shown, in double quotes with Go's escapes.

var errConsoleQuotes = errors.New(`a name that begins with " must end with one, ` +
	`and may have escapes such as \n, \xff, \" and \\ in between`)

// hashedID matches what stands for an identity that is too long to be stored. No command takes it.
var hashedID = regexp.MustCompile(`^cl:\{\w{3}\}\([0-9a-f]{48}\)$`)

// A consoleKey is a key of CL.TOP's reply.
type consoleKey struct {
	Name string `json:"name"` // as quoteKey writes it
	// Inexact is "cut" or "masked" if Name is not the key's whole name, and so may be another key's.
	Inexact string `json:"inexact,omitempty"`
	Score   *int64 `json:"score,omitempty"`
	// Customer, as quoteKey writes it, is set for a key of a policy that has the whole identity.
	Customer string `json:"customer,omitempty"`
	Hashed   string `json:"hashed,omitempty"` // in place of Customer: the key prefix of a long identity
	Limit    string `json:"limit,omitempty"`  // the policy and the limit, as far as they are known
	Reason   string `json:"reason,omitempty"` // as in policy.Rank
	DB       int    `json:"db,omitempty"`     // in an answer that covers all databases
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
				key.describe([]byte(element[:topk.MaxKeyBytes]))
			} else {
				key.describe([]byte(element))
			}
			keys = append(keys, key)
		case int64:
			keys[len(keys)-1].Score = &element
		}
	}
	return keys
}

// describe says whose key it is, if it is a policy's. Of a key that is cut it can tell only that.
func (k *consoleKey) describe(key []byte) {
	prefix := policykey.Prefix(key)
	if len(prefix) == 0 || len(prefix) == len(key) { // the end of the identity may be cut off
		return
	}
	if k.Inexact == "" {
		rank, ok := policy.Ranked(append(policy.AppendPrefix(nil, []byte("any")), key[len(prefix):]...))
		if !ok {
			return
		}
		if k.Reason = rank.Reason; rank.Policy != "" {
			k.Limit = quoteKey(strings.TrimSpace(rank.Policy + " " + rank.Limit))
		}
	}
	if id, ok := policy.IdentityOf(prefix); ok {
		k.Customer = quoteKey(string(id))
	} else if hashedID.Match(prefix) {
		k.Hashed = string(prefix)
	}
}

// rank runs CL.TOP for a request with Quoted. A replica in a cluster decides nothing, so it asks its master.
func (p *Port) rank(s *consoleSession, words []string) (answer consoleAnswer, err error) {
	masks := func() bool { return p.Config().TopKeysPrivacy != "no" }
	masked := masks() // asked before and after, since CONFIG SET may come in between
	var master *cluster.Node
	if view := p.View(); view != nil && view.Self != nil {
		master = view.Node(view.Self.Master)
	}
	ranked := p.doAt(s, master, words)[0]
	if ranked.err != nil {
		return answer, explainAt(master, ranked.err)
	}
	answer.Reply = ranked.reply
	list, _ := answer.Reply.([]any)
	answer.Keys = consoleKeys(list, masked || masks())
	return answer, nil
}
