package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file has what members say to each other, over connections that others open for it: the bus. A
// connection begins with firstByte and the ID of whoever has opened it. Each request is a JSON value, and
// so is its answer. The first is the handshake, after which raft may take the connection over.

const (
	firstByte = 'q'
	// idBytes is the length of an ID.
	idBytes = 40
)

// A request asks another member for something. One of the fields says what.
type request struct {
	Hello   bool            // who are you?
	Change  *cluster.Change // have the map changed. It may be asked of any member; Relayed says that one has passed it on
	Join    *cluster.Change // the same for the entry that adds a node, whose group the other then is
	You     string          // with Join: the address at which the newcomer has reached the other
	Invite  *cluster.Node   // join my group
	Report  *cluster.Report // let me decide for a while
	Yield   bool            // stop deciding: I am your replica and will take over
	Succeed bool            // take over from me: I am about to end
	Resume  uint64          // I have taken over by the entry with this index: send your clients to me

	Vacate  *vacancy // have you any keys left?
	Cargo   *Cargo   // take in these keys: you will own their slots
	Message *Message // tell your subscribers

	Health bool `json:",omitempty"` // how fit are you to take over?

	Survey   bool      `json:",omitempty"` // what can you contribute to a recovery?
	Recover  string    `json:",omitempty"` // recover the cluster for the node with this ID
	Recovery *recovery `json:",omitempty"` // enter this generation

	From      *greeting `json:",omitempty"` // with the first Hello of a connection, and with Raft
	Raft      bool      `json:",omitempty"` // with Hello: the connection is raft's afterwards
	Addresses bool      `json:",omitempty"` // with Hello: where are the other nodes?
	Index     uint64    `json:",omitempty"` // with Yield: first learn the map with this index

	Profile string `json:",omitempty"` // this is mine: what is yours?

	Relayed bool
}

// A Message is one that was published at a node, for the subscribers at all others.
type Message struct{ Channel, Payload []byte }

// A vacancy is a slot that is to get another owner. The map of whoever is asked must have the entry with the index, by which the slot moves.
type vacancy struct {
	Slot  int
	Index uint64
}

// isRepeatable reports whether it does no harm to ask twice. A first cargo that comes late would remove those after it.
func (q *request) isRepeatable() bool {
	return q.Cargo == nil && (q.Change == nil || q.Change.IsRepeatable())
}

// isLeaving reports whether a node asks to be forgotten, which it may have been already.
func (q *request) isLeaving(id string) bool {
	return q.Change != nil && q.Change.Action == cluster.Forget && q.Change.Node == id
}

// An Ending is where a master's stream of changes ends that has stopped.
type Ending struct {
	History string // the stream's ID
	Offset  int64
}

// An answer is the reply to a request.
type answer struct {
	Refused  string // why not, if so
	NoLeader bool   // nothing was done for want of a leader
	Unknown  bool   // whether it was done
	Index    uint64 // of the entry in the log, or of the map that the other knows

	Granted bool   // to Report
	End     Ending // to Yield: of all changes that there will be

	ID      string // to Hello: who the other is, and whether it is alone
	IsAlone bool

	From     *greeting      `json:",omitempty"` // to Hello
	Recovery *recovery      `json:",omitempty"` // to Hello from an earlier generation
	Nodes    []cluster.Node `json:",omitempty"` // to Addresses and Health
	Survivor *survivor      `json:",omitempty"` // to Survey
	Profile  string         `json:",omitempty"` // to Profile

	Health   *cluster.Report   `json:",omitempty"` // to Health
	Forks    cluster.Forks     `json:",omitempty"` // the same
	Briefing *cluster.Briefing `json:",omitempty"` // to Report, from the leader

	NoStrings bool `json:",omitempty"` // to Cargo: it was refused with ErrStringsRefused
}

func (a *answer) err() error {
	switch {
	case a.NoLeader:
		return errNoLeader
	case a.Unknown:
		return errUnknown
	case a.NoStrings:
		return stringsRefusal(a.Refused)
	case a.Refused != "":
		return errors.New(a.Refused)
	}
	return nil
}

// A stringsRefusal is another member's error that wrapped ErrStringsRefused.
type stringsRefusal string

func (r stringsRefusal) Error() string { return string(r) }
func (stringsRefusal) Unwrap() error   { return ErrStringsRefused }

func answerOf(index uint64, err error) *answer {
	a := &answer{Index: index, NoLeader: errors.Is(err, errNoLeader), Unknown: errors.Is(err, errUnknown)}
	if err != nil {
		a.Refused, a.NoStrings = err.Error(), errors.Is(err, ErrStringsRefused)
	}
	return a
}

// A link is a connection for requests.
type link struct {
	net.Conn
	*json.Decoder
	group *group // for which its handshake was made
}

func newLink(conn net.Conn) *link { return &link{Conn: conn, Decoder: json.NewDecoder(conn)} }

// ask asks the other end for something.
func (l *link) ask(ctx context.Context, q *request) (*answer, error) {
	deadline, _ := ctx.Deadline()
	if err := l.SetDeadline(deadline); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = l.SetDeadline(time.Unix(1, 0)) })() // ends the wait
	if err := l.send(q); err != nil {
		return nil, err
	}
	var a answer
	if err := l.Decode(&a); err != nil {
		return nil, err
	}
	return &a, nil
}

func (l *link) send(q *request) error {
	var packed []byte
	if q.Cargo != nil {
		packed = pack(q.Cargo.Keys)
		strings := packStrings(q.Cargo.Strings)
		q.Cargo.Bytes, q.Cargo.StringBytes = len(packed), len(strings)
		packed = append(packed, strings...)
	}
	text, err := json.Marshal(q)
	if err != nil {
		return err
	}
	_, err = l.Write(append(text, packed...))
	return err
}

// reply sends an answer. No newline follows it, since what comes next may be raft's.
func (l *link) reply(a *answer) error {
	text, err := json.Marshal(a)
	if err == nil {
		_, err = l.Write(text)
	}
	return err
}

// receive reads the next request.
func (l *link) receive() (*request, error) {
	var q request
	if err := l.Decode(&q); err != nil || q.Cargo == nil {
		return &q, err
	}
	in := io.MultiReader(l.Buffered(), l.Conn)
	keys, err := readPacked(in, q.Cargo.Bytes)
	if err != nil {
		return nil, err
	}
	strings, err := readPacked(in, q.Cargo.StringBytes)
	if err != nil {
		return nil, err
	}
	l.Decoder = json.NewDecoder(l.Conn) // the last one may have read keys
	if q.Cargo.Keys, err = unpack(keys); err == nil {
		q.Cargo.Strings, err = unpackStrings(strings)
	}
	return &q, err
}

// readPacked reads so many bytes. It allocates only for those that arrive.
func readPacked(in io.Reader, bytes int) ([]byte, error) {
	packed, err := io.ReadAll(io.LimitReader(in, int64(bytes)))
	if err == nil && len(packed) != bytes {
		err = io.ErrUnexpectedEOF
	}
	return packed, err
}

// links are links that wait for the next request, by node.
type links struct {
	mu     sync.Mutex
	idle   map[string][]*link
	closed bool
}

// maxIdleLinks is how many links to a node are kept: one for each of the few who ask at the same time.
const maxIdleLinks = 4

// take returns an idle link to a node, or nil. It closes those made for another group than g: the node
// would take this one for what it was before a reset or a recovery.
func (s *links) take(node string, g *group) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	for idle := s.idle[node]; len(idle) > 0; idle = s.idle[node] {
		l := idle[len(idle)-1]
		s.idle[node] = idle[:len(idle)-1]
		if l.group == g {
			return l
		}
		_ = l.Close()
	}
	return nil
}

func (s *links) keep(node string, l *link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.idle[node]) == maxIdleLinks {
		_ = l.Close()
		return
	}
	if s.idle == nil {
		s.idle = make(map[string][]*link)
	}
	s.idle[node] = append(s.idle[node], l)
}

// close closes all links, and those that are given back later.
func (s *links) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.drop()
}

// drop closes the links that are idle now.
func (s *links) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, idle := range s.idle {
		for _, l := range idle {
			_ = l.Close()
		}
	}
	s.idle = nil
}
