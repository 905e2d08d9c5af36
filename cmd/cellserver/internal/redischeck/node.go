package redischeck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/resp"
)

// A node is a connection to one database of one server.
type node struct {
	info
	address string
	options Options
	client  rueidis.Client

	hidesSettings bool // as a managed service does; known after checkSettings
}

// id tells servers apart. Dragonfly has no run ID.
func (n *node) id() string {
	if n.isMaster() {
		return cmp.Or(n.Fields["run_id"], n.Fields["master_replid"], n.address)
	}
	return cmp.Or(n.Fields["run_id"], n.address)
}

func (o Options) connect(address string, db int) (*node, error) {
	o.Target.DB = db
	client, err := o.Target.OpenNode(address, o.TLS, o.Timeout)
	if err != nil {
		return nil, o.explain(err)
	}
	return &node{address: address, options: o, client: client}, nil
}

// pipeline sends commands, and returns their replies or the first error.
func (n *node) pipeline(commands [][]string) ([]rueidis.RedisMessage, error) {
	ctx, cancel := context.WithTimeout(context.Background(), n.options.Timeout)
	defer cancel()
	var built []rueidis.Completed
	for _, words := range commands {
		built = append(built, n.client.B().Arbitrary(words[0]).Args(words[1:]...).Build())
	}
	var replies []rueidis.RedisMessage
	for i, result := range n.client.DoMulti(ctx, built...) {
		reply, err := result.ToMessage()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", commands[i][0], n.options.explain(err))
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

// ask sends one command and decodes its reply.
func ask[T any](n *node, decode func(*rueidis.RedisMessage) (T, error), words ...string) (value T, err error) {
	replies, err := n.pipeline([][]string{words})
	if err != nil {
		return value, err
	}
	return decode(&replies[0])
}

// A refusal is an error that a server has answered.
type refusal string

func (r refusal) Error() string { return string(r) }

// kindOfFailure classifies a failed CONFIG, ACL or MODULE. Managed services forbid those, each in
// its own words, and their customers cannot change that. Other failures may be over by the next run.
func kindOfFailure(err error) kind {
	reply, refused := errors.AsType[refusal](err)
	if code, _, _ := strings.Cut(string(reply), " "); !refused || code == "BUSY" || code == "LOADING" || code == "MASTERDOWN" {
		return unseen
	}
	return byHand
}

// explain returns an error in words for the user, and without a password.
func (o Options) explain(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("no answer within %v", o.Timeout)
	}
	if reply, ok := rueidis.IsRedisErr(err); ok {
		// Redis quotes the arguments of an unknown command, and AUTH may have been renamed.
		text, _, _ := strings.Cut(reply.Error(), ", with args")
		if strings.HasPrefix(text, "NOAUTH") {
			text = "it needs a password, in the URL or in REDISCLI_AUTH"
		}
		return refusal(text)
	}
	return err
}

// open connects to a server that holds data, and reads its INFO.
func (o Options) open(address string) (*node, error) {
	n, err := o.connect(address, 0)
	if err != nil {
		return nil, err
	}
	text, err := ask(n, (*rueidis.RedisMessage).ToString, "INFO", "all")
	if err == nil {
		n.info = info{resp.ParseInfo(text)}
		err = n.usable()
	}
	if err != nil {
		n.client.Close()
		return nil, err
	}
	return n, nil
}

func (n *node) usable() error {
	if n.Sections["sentinel"] {
		return errors.New("it is a Sentinel; add ?master_set=NAME to the URL")
	}
	if n.Int("loading") == 1 {
		return errors.New("it is still loading its data; try again later")
	}
	for _, section := range []string{"server", "replication", "commandstats", "keyspace"} {
		if !n.Sections[section] {
			return fmt.Errorf("its INFO has no section %s", section)
		}
	}
	return nil
}

// openFirst opens the first of the URL's addresses that answers, or the master that it names.
func (o Options) openFirst() (*node, error) {
	open := o.open
	if o.Target.MasterSet != "" {
		open = o.openBySentinel
	}
	var failures []string
	for _, address := range o.Target.Addrs {
		n, err := open(address)
		if err == nil {
			return n, nil
		}
		failures = append(failures, fmt.Sprintf("%s (%v)", address, err))
	}
	return nil, errors.New(list(failures))
}

func (o Options) openBySentinel(address string) (*node, error) {
	login := o
	login.Target.Username, login.Target.Password = o.Target.SentinelUsername, o.Target.SentinelPassword
	sentinel, err := login.connect(address, 0)
	if err != nil {
		return nil, err
	}
	defer sentinel.client.Close()
	master, err := ask(sentinel, (*rueidis.RedisMessage).AsStrSlice, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", o.Target.MasterSet)
	if err != nil && !errors.Is(err, rueidis.Nil) {
		return nil, err
	} else if len(master) != 2 {
		return nil, errors.New("this Sentinel knows no master of that name")
	}
	address = net.JoinHostPort(master[0], master[1])
	n, err := o.open(address)
	if err != nil {
		return nil, fmt.Errorf("its master %s: %w", address, err)
	}
	return n, nil
}
