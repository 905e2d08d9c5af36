package web

import (
	"cmp"
	"errors"
	"slices"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file finds the customers of a list. The page walks each master in small requests and keeps the
// list, so the server holds nothing between them.

const (
	// maxScanSteps and maxScanIDs bound one request: to about 20,000 keys, and 6,000 identities.
	maxScanSteps = 20
	maxScanIDs   = 5000
)

// masters is where customers are kept. If the page gets the same Epoch before and after a list, and
// never IsMoving, no customer can have slipped past it to a node that it had finished.
type masters struct {
	Nodes    []master `json:"nodes"`
	Epoch    uint64   `json:"epoch"`
	IsMoving bool     `json:"moving"`
}

// A master has neither ID nor address outside a cluster.
type master struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

// listMasters returns the nodes that own or import slots, whether they have failed or not.
func (p *Port) listMasters(*consoleSession, sessionOptions) (masters, error) {
	view := p.View()
	if view == nil {
		return masters{Nodes: []master{{}}}, nil
	}
	all, hasKeys := masters{Nodes: []master{}, Epoch: view.Epoch}, map[string]bool{}
	for n := range slot.Count {
		if owner := view.Owner(n); owner != nil {
			hasKeys[owner.ID] = true
		}
		if move, isOpen := view.Move(n); isOpen {
			hasKeys[move.To], all.IsMoving = true, true
		}
	}
	for _, node := range view.Nodes() {
		if hasKeys[node.ID] {
			all.Nodes = append(all.Nodes, master{node.ID, addressOf(&node)})
		}
	}
	return all, nil
}

// A scanRequest continues CL.SCAN at one master.
type scanRequest struct {
	sessionOptions
	Node, Cursor string
	Filter       []string // such as PLAN pro
}

func (r scanRequest) check() error {
	if len(r.Filter) > 2 || len(r.Filter) > 0 && !slices.Contains([]string{"PLAN", "BLOCKED", "BANNED", "EXEMPT", "OVERRIDDEN", "USED"}, r.Filter[0]) {
		return errors.New("the console has no such list")
	}
	return nil
}

// A scanAnswer may repeat identities. Cursor is "0" at the end.
type scanAnswer struct {
	Cursor string   `json:"cursor"`
	IDs    []string `json:"ids"`    // as describe.Name writes them
	Hashed []string `json:"hashed"` // see describe.HashedID
}

func (p *Port) scan(s *consoleSession, r scanRequest) (scanAnswer, error) {
	answer := scanAnswer{Cursor: cmp.Or(r.Cursor, "0"), IDs: []string{}, Hashed: []string{}}
	var node *cluster.Node
	if view := p.View(); view != nil {
		if node = view.Node(r.Node); node == nil {
			return answer, errors.New("this node has left the cluster")
		}
	}
	for range maxScanSteps {
		step := p.doAt(s, node, append([]string{"CL.SCAN", answer.Cursor}, r.Filter...))[0]
		reply, _ := step.reply.([]any)
		if len(reply) != 2 {
			return answer, cmp.Or(step.err, errors.New("unexpected reply to CL.SCAN"))
		}
		answer.Cursor, _ = reply[0].(string)
		for _, id := range toStrings(reply[1]) {
			if describe.HashedID.MatchString(id) {
				answer.Hashed = append(answer.Hashed, id)
			} else {
				answer.IDs = append(answer.IDs, describe.Name(id))
			}
		}
		if answer.Cursor == "0" || len(answer.IDs)+len(answer.Hashed) >= maxScanIDs {
			break
		}
	}
	return answer, nil
}
