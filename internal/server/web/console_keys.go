package web

import (
	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// This file carries key names between the server and the console's page. A key is any bytes, but JSON
// holds only Unicode, an input field drops newlines, and many characters are invisible. So a name
// that is not plain text travels, and is shown, in double quotes with Go's escapes.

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
	answer.Keys = describe.Ranking(list, masked || masks())
	return answer, nil
}
