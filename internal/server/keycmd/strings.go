package keycmd

import (
	"bytes"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that read or replace whole values.

func get(env *Env, c Call, w *resp.Writer) {
	writeKey(env.Shards.EngineOf(c.Key), c, c.Key, w)
}

// writeKey replies with a key's value, or null.
func writeKey(e *engine.Engine, c Call, key engine.Key, w *resp.Writer) {
	v, live := e.View(key)
	c.noteRead(e, key, live)
	writeValue(v, live, w)
}

func mget(env *Env, c Call, w *resp.Writer) {
	w.Array(len(c.Args) - 1)
	env.eachKey(c, func(e *engine.Engine, key engine.Key) { writeKey(e, c, key, w) })
}

func set(env *Env, c Call, w *resp.Writer) {
	options, err := parseSetOptions(c.Args[3:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	v, err := env.parseExpiring(c, c.Args[2], &options, e.Now())
	if err != nil {
		w.Error(err.Error())
		return
	}
	var old engine.Value
	live := false
	if options.get {
		old, live = e.Value(c.Key)
	} else if options.condition != "" || options.expiry == "KEEPTTL" {
		old, live = e.PeekValue(c.Key)
	}
	isAllowed := options.allow(textOf(old, w), live)
	if isAllowed && live && options.expiry == "KEEPTTL" {
		err = env.limitLife(&v, expiryOf(old))
	}
	switch {
	case err != nil:
		w.Error(err.Error())
		return
	case options.get:
		writeValue(old, live, w)
	case !isAllowed:
		w.Null()
	default:
		w.OK()
	}
	if isAllowed {
		env.put(e, c.Key, v)
	}
}

// allow reports whether SET's condition holds for a key with this value.
func (o *valueOptions) allow(text []byte, live bool) bool {
	switch o.condition {
	case "NX":
		return !live
	case "XX":
		return live
	case "IFEQ":
		return live && bytes.Equal(text, o.compared)
	case "IFNE":
		return !live || !bytes.Equal(text, o.compared)
	}
	return true
}

// setNX answers SETNX key value.
func setNX(env *Env, c Call, w *resp.Writer) {
	v, err := env.parseValue(c.Args[2])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	if e.Live(c.Key) {
		w.Int(0)
		return
	}
	env.put(e, c.Key, v)
	w.Int(1)
}

func setEX(env *Env, c Call, w *resp.Writer)  { setExpiring(env, c, w, "EX") }
func pSetEX(env *Env, c Call, w *resp.Writer) { setExpiring(env, c, w, "PX") }

// setExpiring answers SETEX key seconds value, and PSETEX.
func setExpiring(env *Env, c Call, w *resp.Writer, unit string) {
	options := valueOptions{expiry: unit, amount: c.Args[2]}
	e := env.Shards.EngineOf(c.Key)
	v, err := env.parseExpiring(c, c.Args[3], &options, e.Now())
	if err != nil {
		w.Error(err.Error())
		return
	}
	env.put(e, c.Key, v)
	w.OK()
}

func getSet(env *Env, c Call, w *resp.Writer) {
	v, err := env.parseValue(c.Args[2])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	writeKey(e, c, c.Key, w)
	env.put(e, c.Key, v)
}

func getDel(env *Env, c Call, w *resp.Writer) {
	e := env.Shards.EngineOf(c.Key)
	writeKey(e, c, c.Key, w)
	env.remove(e, c.Key)
}

// getEX answers GETEX key [EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | PERSIST].
func getEX(env *Env, c Call, w *resp.Writer) {
	options, err := parseGetEXOptions(c.Args[2:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	v, live := e.Value(c.Key)
	c.noteRead(e, c.Key, live)
	if !live {
		w.Null()
		return
	}
	at, isGiven, err := options.moment(c, e.Now())
	if isGiven {
		err = env.setExpiry(e, c.Key, v, at)
	} else if options.expiry == "PERSIST" {
		_, err = env.removeExpiry(e, c.Key, v)
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	writeValue(v, live, w)
}

// checkPairs reads all words of MSET or MSETNX before any key is changed.
func checkPairs(env *Env, c Call) error {
	if len(c.Args)%2 == 0 {
		return argv.ReplyError(resp.WrongArity(c.Command.Name))
	}
	for i := 2; i < len(c.Args); i += 2 {
		if _, err := env.parseValue(c.Args[i]); err != nil {
			return err
		}
	}
	return nil
}

// putPairs stores what checkPairs has accepted.
func putPairs(env *Env, c Call) {
	at := 0
	env.eachKey(c, func(e *engine.Engine, key engine.Key) {
		at += 2
		v, _ := env.parseValue(c.Args[at])
		env.put(e, key, v)
	})
}

func mset(env *Env, c Call, w *resp.Writer) {
	if err := checkPairs(env, c); err != nil {
		w.Error(err.Error())
		return
	}
	putPairs(env, c)
	w.OK()
}

// msetNX answers MSETNX key value...: if any of the keys exists, none is changed.
func msetNX(env *Env, c Call, w *resp.Writer) {
	if err := checkPairs(env, c); err != nil {
		w.Error(err.Error())
		return
	}
	exists := false
	env.eachKey(c, func(e *engine.Engine, key engine.Key) { exists = exists || e.Live(key) })
	if exists {
		w.Int(0)
		return
	}
	putPairs(env, c)
	w.Int(1)
}
