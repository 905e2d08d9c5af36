package replication

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// An Introduction is what a replica tells its master about itself.
type Introduction struct {
	User, Password string // no password: the replica does not authenticate; no user: as the default user
	OnlyIfAsked    bool   // the password is not sent to a master that answers without it
	Port           int    // on which clients reach the replica
	Address        string // at which they reach it; "": the one that the connection comes from
	// WantsReclaimed says that the replica, which reclaims dead keys by itself, has a replica that does not. Only a cellserver
	// understands either.
	WantsReclaimed bool
	Digest         string // of the replica's policies; "": it tells none
}

// Abilities of replicas that only a cellserver has. Others ignore them.
const (
	Reclaims       = "reclaims"        // it reclaims dead keys by itself
	WantsReclaimed = "wants-reclaimed" // but it has a replica that does not
	// DigestPrefix is followed by the digest of its policies. A master that understands this answers
	// with the prefix and its own digest, instead of OK.
	DigestPrefix = "policies:"
)

// valkeyVersion tells a Valkey master which RDB format the replica reads. Without it Valkey 9 writes
// an older one, and aborts the full resync at the first value that this format cannot hold.
const valkeyVersion = "9.2.0"

// Introduce tells the master who is there. A master may refuse to hear parts of that, which does no harm: it then knows less about
// the replica. refused has these answers.
func (l *Link) Introduce(self Introduction) (refused []string, err error) {
	if err := l.send([]string{"PING"}); err != nil {
		return nil, err
	}
	reply, err := l.line()
	if err != nil {
		return nil, err
	}
	if !isGreeting(reply) {
		return nil, fmt.Errorf("%w PING with %q", ErrAnswer, reply)
	}
	var commands [][]string
	l.skippedLogin = self.OnlyIfAsked && !strings.HasPrefix(reply, "-NOAUTH")
	if self.Password != "" && !l.skippedLogin {
		commands = append(commands, Authentication(self.User, self.Password))
	}
	commands = append(commands, []string{"REPLCONF", "listening-port", strconv.Itoa(self.Port)})
	if self.Address != "" {
		commands = append(commands, []string{"REPLCONF", "ip-address", self.Address})
	}
	abilities := []string{"REPLCONF", "capa", "eof", "capa", "psync2", "capa", Reclaims}
	if self.WantsReclaimed {
		abilities = append(abilities, "capa", WantsReclaimed)
	}
	if self.Digest != "" {
		abilities = append(abilities, "capa", DigestPrefix+self.Digest)
	}
	commands = append(commands, abilities, []string{"REPLCONF", "version", valkeyVersion})
	if err := l.send(commands...); err != nil {
		return nil, err
	}
	for _, command := range commands {
		reply, err := l.line()
		switch {
		case err != nil:
			return nil, err
		case strings.HasPrefix(reply, "+"+DigestPrefix):
			l.masterDigest = reply[len("+"+DigestPrefix):]
		case reply[0] != '-':
		case command[0] == "AUTH":
			return nil, fmt.Errorf("%w: %s", ErrPassword, reply[1:])
		case command[1] == "version": // Redis does not know it
		default:
			refused = append(refused, fmt.Sprintf("%s %s: %s", command[0], command[1], reply[1:]))
		}
	}
	return refused, nil
}

// MasterDigest returns the digest with which the master has answered Introduce, or "".
func (l *Link) MasterDigest() string { return l.masterDigest }

// SkippedLogin reports whether Introduce has left out AUTH because the master did not ask for it.
func (l *Link) SkippedLogin() bool { return l.skippedLogin }

// Authentication returns the command by which a server logs in to another; no user: as the default user.
func Authentication(user, password string) []string {
	if user == "" {
		return []string{"AUTH", password}
	}
	return []string{"AUTH", user, password}
}

// isGreeting reports whether an answer to PING comes from a server that is ready to talk, if only after AUTH.
func isGreeting(reply string) bool {
	for _, prefix := range []string{"+", "-NOAUTH", "-NOPERM", "-ERR operation not permitted"} {
		if strings.HasPrefix(reply, prefix) {
			return true
		}
	}
	return false
}

// These begin the errors of a handshake with a master that could be reached.
var (
	ErrPassword = errors.New("the master refuses the password")
	ErrAnswer   = errors.New("the master answers") // with something that a replica cannot go on from
)

// ErrNotNow says that the master can't have a replica now, but may later.
var ErrNotNow = errors.New("the master can't serve a replica now")

// An Answer says how the stream begins.
type Answer struct {
	Full   bool   // with a copy of all keys: see Payload
	ID     string // of the history that the stream tells; "": the one that was asked for or, if Full, none
	Offset int64  // where the stream begins
	// Silent means that the master is too old to hear how far its replica is.
	Silent bool
}

// Ask asks the master for its stream, from the byte after offset on in the history with that id. An id of "" stands for no history.
// A replica that takes over from its master, which waits for that, sets takeOver.
func (l *Link) Ask(id string, offset int64, takeOver bool) (Answer, error) {
	command := []string{"PSYNC", id, strconv.FormatInt(offset+1, 10)}
	if id == "" {
		command = []string{"PSYNC", "?", "-1"}
	}
	if takeOver {
		command = append(command, "FAILOVER")
	}
	if err := l.send(command); err != nil {
		return Answer{}, err
	}
	reply, err := l.line()
	if err != nil {
		return Answer{}, err
	}
	words := strings.Fields(reply)
	switch {
	case len(words) == 3 && words[0] == "+FULLRESYNC" && len(words[1]) == idDigits:
		begin, err := strconv.ParseInt(words[2], 10, 64)
		if err == nil && begin >= 0 {
			return Answer{Full: true, ID: words[1], Offset: begin}, nil
		}
	case id != "" && len(words) == 1 && words[0] == "+CONTINUE":
		return Answer{Offset: offset}, nil
	case id != "" && len(words) == 2 && words[0] == "+CONTINUE" && len(words[1]) == idDigits:
		return Answer{ID: words[1], Offset: offset}, nil
	case reply == "-"+HeldReply:
		return Answer{}, ErrHeld
	case takeOver, strings.HasPrefix(reply, "-NOMASTERLINK"), strings.HasPrefix(reply, "-LOADING"):
		return Answer{}, fmt.Errorf("%w: %s", ErrNotNow, strings.TrimPrefix(reply, "-"))
	case strings.HasPrefix(reply, "-"):
		return Answer{Full: true, Silent: true}, l.send([]string{"SYNC"})
	}
	return Answer{}, fmt.Errorf("%w PSYNC with %q", ErrAnswer, reply)
}

// idDigits is the length of a history's ID.
const idDigits = 40
