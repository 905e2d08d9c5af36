package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/respclient"
)

// An attack is what some clients keep doing to a server that also has others to serve. Each attacker has its own connections,
// and repeats the attack from the first step to the last.
type attack struct {
	name    string
	clients int
	what    string // for the report
	// prepare, which most attacks do not need, runs once beforehand. It opens the connections that are to stay open.
	prepare func(ctx context.Context, port int) error
	// client does the attack once; it is called again and again.
	client func(ctx context.Context, a *attacker) error
	lasts  time.Duration // it is measured for at least this long
	// Limits on a bystander's latency with cellserver; 0: none.
	barP99, barP999 time.Duration
}

// An attacker is one client of an attack.
type attacker struct {
	*conn
	port int
	call []string // a call to the server, on the key callKey
}

// attackName is the tool's first argument when it starts itself as the attacking process.
const attackName = "attack"

// attackReady is what an attacking process prints when its preparations are complete.
const attackReady = "ready"

// callKey stands for the key in the call that an attacking process is given.
const callKey = "KEY"

// beforeCalls is how long an attack runs before the bystanders' calls count.
const beforeCalls = 500 * time.Millisecond

// newConns is how many connections an attacker opens and closes at once.
const newConns = 200

// attacks returns all attacks. Their commands take 80 MB, so they are built on first use: in a client
// of mode library that much live heap would make garbage collections rare, and hide their cost.
var attacks = sync.OnceValue(newAttacks)

func newAttacks() []attack {
	return []attack{
		{name: "nobody", what: "nobody attacks"},
		{name: "watch", clients: 10, what: "WATCH of 20,000 keys, then UNWATCH, EXEC or the end of the connection", client: watchMany(20_000), barP99: 10 * time.Millisecond},
		{name: "connect", clients: 50, what: "connections that fail to authenticate and end", client: connectAndGo, barP99: 10 * time.Millisecond},
		{name: "crowd", clients: 4, what: "200 connections at once, which end at once", client: crowd},
		{name: "keys", clients: 1, what: "KEYS *", client: again("KEYS", "*"), barP999: keyspaceBar},
		{name: "grow", clients: 2, what: "calls on new keys, as fast as they are answered", client: callNewKeys(), lasts: 15 * time.Second, barP999: keyspaceBar},
		{name: "expire", clients: 1, what: "5 million keys expire at the same instant", prepare: fillToExpire(5_000_000), client: idleOn, barP999: keyspaceBar},
		{name: "flushall", clients: 1, what: "one FLUSHALL", client: flushOnce, barP999: keyspaceBar},
		{name: "evict", clients: 2, what: "calls on new keys, for which others are evicted", prepare: limitMemory, client: callNewKeys(), barP999: keyspaceBar},
		{name: "save", clients: 1, what: "BGSAVE, again and again", client: saveAgain, barP999: keyspaceBar},
		{name: "scan", clients: 4, what: "SCAN 0 COUNT 1000000000", client: again("SCAN", "0", "COUNT", "1000000000")},
		{name: "exists", clients: 4, what: "EXISTS of 100,000 keys", client: wide("EXISTS", 100_000)},
		{name: "mget", clients: 4, what: "MGET of 100,000 keys", client: wide("MGET", 100_000)},
		{name: "del", clients: 4, what: "DEL of 100,000 keys", client: wide("DEL", 100_000)},
		{name: "exec", clients: 4, what: "MULTI, 10,000 GET, EXEC", client: transactions(10_000)},
		{name: "subscribe", clients: 10, what: "SUBSCRIBE to 20,000 channels, then the end of the connection", client: subscribeMany(20_000)},
		{name: "publish", clients: 4, what: "PUBLISH to 1,000 subscribers", prepare: subscribers(1000), client: pipeline(16, "PUBLISH", "news", "0123456789")},
		{name: "list", clients: 4, what: "CLIENT LIST with 5,000 connections", prepare: idle(5000), client: again("CLIENT", "LIST")},
		{name: "kill", clients: 2, what: "200 connections that CLIENT KILL ends", client: killMany},
		{name: "ping", clients: 20, what: "PING, 10,000 at a time", client: pipeline(10_000, "PING")},
		{name: "inline", clients: 20, what: "inline PING, 10,000 at a time", client: inlinePings},
		{name: "info", clients: 20, what: "INFO", client: again("INFO")},
		{name: "command", clients: 4, what: "COMMAND DOCS", client: again("COMMAND", "DOCS")},
		{name: "echo", clients: 2, what: "ECHO of 64 MB", client: echoLarge(64 << 20)},
		{name: "flush", clients: 2, what: "SET of 10,000 keys, FLUSHDB, in another database", client: fillAndFlush},
		{name: "lua", clients: 10, what: "EVAL of 1,000 GET", client: again("EVAL", "for i=1,1000 do redis.call('GET','key:'..i) end", "0")},
	}
}

func attackNamed(name string) (attack, error) {
	for _, a := range attacks() {
		if a.name == name {
			return a, nil
		}
	}
	return attack{}, fmt.Errorf("-attacks: %q is none that is known", name)
}

// runAttack attacks the server at a port until it is killed. If a client's connection fails, the client continues on a new one:
// a server is entitled to close it.
func runAttack(ctx context.Context, arguments []string) error {
	if len(arguments) < 3 {
		return errors.New("attack NAME PORT CALL...")
	}
	a, err := attackNamed(arguments[0])
	if err != nil {
		return err
	}
	port, err := strconv.Atoi(arguments[1])
	if err != nil {
		return err
	}
	if a.prepare != nil {
		if err := a.prepare(ctx, port); err != nil {
			return err
		}
	}
	fmt.Println(attackReady)
	var clients sync.WaitGroup
	for range a.clients {
		clients.Go(func() {
			for ctx.Err() == nil {
				if err := a.session(ctx, port, arguments[2:]); err != nil {
					fmt.Fprintln(os.Stderr, a.name+":", err)
					time.Sleep(time.Millisecond)
				}
			}
		})
	}
	clients.Wait()
	return nil
}

// errSessionEnds ends a session normally.
var errSessionEnds = errors.New("session ends")

// session attacks on one connection until it ends.
func (a *attack) session(ctx context.Context, port int, call []string) error {
	c, err := dial(ctx, port)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		err := a.client(ctx, &attacker{c, port, call})
		if err == errSessionEnds {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// send writes bytes and skips that many replies.
func (a *attacker) send(bytes []byte, replies int) error {
	sent := make(chan error, 1)
	go func() {
		_, err := a.Write(bytes)
		sent <- err
	}()
	for range replies {
		if err := respclient.Skip(a.In); err != nil {
			return err
		}
	}
	return <-sent
}

func again(words ...string) func(context.Context, *attacker) error { return pipeline(1, words...) }

func pipeline(depth int, words ...string) func(context.Context, *attacker) error {
	commands := bytes.Repeat(respclient.Append(nil, words...), depth)
	return func(_ context.Context, a *attacker) error { return a.send(commands, depth) }
}

func inlinePings(_ context.Context, a *attacker) error {
	const depth = 10_000
	return a.send(bytes.Repeat([]byte("PING\r\n"), depth), depth)
}

// manyWords returns a command with that many keys or channels.
func manyWords(name string, count int) []byte {
	words := []string{name}
	for i := range count {
		words = append(words, keyName(i))
	}
	return respclient.Append(nil, words...)
}

func wide(name string, count int) func(context.Context, *attacker) error {
	command := manyWords(name, count)
	return func(_ context.Context, a *attacker) error { return a.send(command, 1) }
}

func watchMany(count int) func(context.Context, *attacker) error {
	watch, transaction := manyWords("WATCH", count), respclient.Append(respclient.Append(nil, "MULTI"), "EXEC")
	unwatch := respclient.Append(nil, "UNWATCH")
	return func(_ context.Context, a *attacker) error {
		for _, step := range [][]byte{watch, unwatch, watch} {
			if err := a.send(step, 1); err != nil {
				return err
			}
		}
		if err := a.send(transaction, 2); err != nil {
			return err
		}
		if err := a.send(watch, 1); err != nil {
			return err
		}
		return errSessionEnds
	}
}

func connectAndGo(_ context.Context, a *attacker) error {
	if err := a.send(respclient.Append(nil, "AUTH", "nobody", "wrong"), 1); err != nil {
		return err
	}
	return errSessionEnds
}

// openMany opens connections and returns once each has got a reply to a command.
func openMany(ctx context.Context, port, count int, words ...string) (opened []*conn, err error) {
	defer func() {
		if err != nil {
			closeAll(opened)
		}
	}()
	for range count {
		c, err := dial(ctx, port)
		if err != nil {
			return opened, err
		}
		opened = append(opened, c)
		if err := (&attacker{conn: c}).send(respclient.Append(nil, words...), 1); err != nil {
			return opened, err
		}
	}
	return opened, nil
}

func closeAll(conns []*conn) {
	for _, c := range conns {
		c.Close()
	}
}

func crowd(ctx context.Context, a *attacker) error {
	opened, err := openMany(ctx, a.port, newConns, "PING")
	closeAll(opened)
	return err
}

func killMany(ctx context.Context, a *attacker) error {
	opened, err := openMany(ctx, a.port, newConns, "SUBSCRIBE", "news")
	if err != nil {
		return err
	}
	defer closeAll(opened)
	return a.send(respclient.Append(nil, "CLIENT", "KILL", "TYPE", "pubsub"), 1)
}

// idle opens connections that stay open and send nothing.
func idle(count int) func(context.Context, int) error {
	return func(ctx context.Context, port int) error {
		_, err := openMany(ctx, port, count, "PING")
		return err
	}
}

// subscribers opens connections that stay open and read what is published.
func subscribers(count int) func(context.Context, int) error {
	return func(ctx context.Context, port int) error {
		opened, err := openMany(ctx, port, count, "SUBSCRIBE", "news")
		for _, c := range opened {
			go func() { _, _ = io.Copy(io.Discard, c) }() // until the connection ends
		}
		return err
	}
}

func subscribeMany(count int) func(context.Context, *attacker) error {
	command := manyWords("SUBSCRIBE", count)
	return func(_ context.Context, a *attacker) error {
		if err := a.send(command, count); err != nil {
			return err
		}
		return errSessionEnds
	}
}

func transactions(commands int) func(context.Context, *attacker) error {
	all := respclient.Append(nil, "MULTI")
	for i := range commands {
		all = respclient.Append(all, "GET", keyName(i))
	}
	all = respclient.Append(all, "EXEC")
	return func(_ context.Context, a *attacker) error { return a.send(all, commands+2) }
}

func echoLarge(size int) func(context.Context, *attacker) error {
	word := string(bytes.Repeat([]byte("x"), size))
	return func(_ context.Context, a *attacker) error { return a.send(respclient.Append(nil, "ECHO", word), 1) }
}

// fillAndFlush fills another database than the bystander's and empties it.
func fillAndFlush(_ context.Context, a *attacker) error {
	const keys = 10_000
	tat := strconv.FormatInt(time.Now().Add(tatAhead).UnixNano(), 10)
	all := respclient.Append(nil, "SELECT", "1")
	for i := range keys {
		all = respclient.Append(all, "SET", keyName(i), tat, "PXAT", strconv.FormatInt(time.Now().Add(tatAhead).UnixMilli(), 10))
	}
	all = respclient.Append(all, "FLUSHDB")
	return a.send(all, keys+2)
}
