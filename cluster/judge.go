package cluster

import "fmt"

// The refusals of commands that are about no particular slot.
const (
	ErrCrossSlot    = "CROSSSLOT Keys in request don't hash to the same slot"
	ErrTryAgain     = "TRYAGAIN Multiple keys request during rehashing of slot"
	ErrDown         = "CLUSTERDOWN The cluster is down"
	ErrDownReadOnly = "CLUSTERDOWN The cluster is down and only accepts read commands"
	ErrUnserved     = "CLUSTERDOWN Hash slot not served"
)

// A Request is a command with keys, as far as it matters who decides on it.
type Request struct {
	Slot     int  // of its first key
	Crosses  bool // another key has another slot
	Writes   bool
	Asking   bool // ASKING came before it
	Moves    bool // it is MIGRATE, which takes keys away from either end of a move
	ReadOnly bool // the connection has said READONLY
	TLS      bool // the client uses TLS, and has to be told of ports that do
}

// A Verdict says whether a node carries out a command.
type Verdict struct {
	Refusal string // the error reply; empty: it does
	// Looks means that this is so if the node has all keys of the command. Otherwise Missing says what to answer.
	Looks bool
}

// Judge decides about a command in Redis's order.
func (v *View) Judge(r *Request) Verdict {
	owner := v.Owner(r.Slot)
	move, isOpen := v.Move(r.Slot)
	mayAnswer := v.HasLease() || v.ReadsWhenDown && !r.Writes
	switch {
	case owner == nil:
		return Verdict{Refusal: ErrUnserved}
	case r.Crosses:
		return Verdict{Refusal: ErrCrossSlot}
	case v.IsDown && !v.ReadsWhenDown:
		return Verdict{Refusal: ErrDown}
	case v.IsDown && r.Writes:
		return Verdict{Refusal: ErrDownReadOnly}
	case v.Self == nil:
		return Verdict{Refusal: v.moved(r, owner)}
	case r.Moves && isOpen && (owner == v.Self || move.To == v.Self.ID):
		return Verdict{}
	case !mayAnswer && v.Self.IsMaster() && (owner == v.Self || r.Asking):
		return Verdict{Refusal: ErrDown} // there is no other node to send the client to
	case owner == v.Self:
		return Verdict{Looks: isOpen && move.Migrating}
	case isOpen && move.To == v.Self.ID && r.Asking:
		return Verdict{Looks: true}
	case mayAnswer && r.ReadOnly && !r.Writes && v.Self.Master == owner.ID:
		return Verdict{}
	}
	if _, justNow := v.handedOver[r.Slot]; justNow {
		return Verdict{Refusal: "ASK " + v.redirection(r, owner)}
	}
	return Verdict{Refusal: v.moved(r, owner)}
}

// Missing decides about a command that Judge has let pass if the node has all its keys, of which so many are missing. It returns the
// refusal, or nothing.
func (v *View) Missing(r *Request, missing, keys int) (refusal string) {
	move, isOpen := v.Move(r.Slot)
	switch {
	case missing == 0 || !isOpen:
		return ""
	case v.Owner(r.Slot) != v.Self && keys == 1:
		return "" // the key is born here
	case v.Owner(r.Slot) != v.Self || missing < keys:
		return ErrTryAgain
	}
	return "ASK " + v.redirection(r, v.Node(move.To))
}

func (v *View) moved(r *Request, owner *Node) string { return "MOVED " + v.redirection(r, owner) }

func (v *View) redirection(r *Request, to *Node) string {
	return fmt.Sprintf("%d %s:%d", r.Slot, v.endpoint(to), to.PortFor(r.TLS))
}

// endpoint returns where clients are told to find a node. Empty means where they have found the cluster.
func (v *View) endpoint(n *Node) string {
	switch v.Endpoint {
	case Unknown:
		return ""
	case ByHostname:
		if n.Hostname == "" {
			return "?"
		}
		return n.Hostname
	}
	return n.Host
}

// PortFor returns the port for clients with or without TLS, if the node serves both.
func (n *Node) PortFor(tls bool) int {
	if tls && n.TLSPort != 0 || n.Port == 0 {
		return n.TLSPort
	}
	return n.Port
}
