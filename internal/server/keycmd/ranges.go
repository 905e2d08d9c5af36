package keycmd

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands on parts of a value. To them a missing key is an empty string.

func strlen(env *Env, c Call, w *resp.Writer) {
	_, length, _ := env.Shards.EngineOf(c.Key).Measure(c.Key)
	w.Int(int64(length))
}

// getRange answers GETRANGE key start end, and SUBSTR. Both ends are inclusive, and negative ones count from the end.
func getRange(env *Env, c Call, w *resp.Writer) {
	start, isStart := resp.ParseRedisInt(c.Args[2])
	end, isEnd := resp.ParseRedisInt(c.Args[3])
	if !isStart || !isEnd {
		w.Error(argv.ErrNotInteger.Error())
		return
	}
	v, _ := env.Shards.EngineOf(c.Key).View(c.Key)
	value := v.Bytes
	if v.IsTAT() {
		value = v.AppendText(nil)
	}
	if start < 0 && end < 0 && start > end {
		value = nil // otherwise both could become 0
	}
	length := int64(len(value))
	fromStart := func(index int64) int64 {
		if index < 0 {
			return max(0, length+index)
		}
		return index
	}
	start, end = fromStart(start), min(fromStart(end), length-1)
	if start > end {
		w.BulkString("")
		return
	}
	w.Bulk(value[start : end+1])
}

// appendTo answers APPEND key value.
func appendTo(env *Env, c Call, w *resp.Writer) {
	e := env.Shards.EngineOf(c.Key)
	old := operandOf(e, c.Key, w)
	env.overwrite(e, c, old, int64(len(old.text)), c.Args[2], w)
}

// setRange answers SETRANGE key offset value.
func setRange(env *Env, c Call, w *resp.Writer) {
	offset, isInteger := resp.ParseRedisInt(c.Args[2])
	e := env.Shards.EngineOf(c.Key)
	switch old := operandOf(e, c.Key, w); {
	case !isInteger:
		w.Error(argv.ErrNotInteger.Error())
	case offset < 0:
		w.Error("ERR offset is out of range")
	case len(c.Args[3]) == 0:
		w.Int(int64(len(old.text)))
	default:
		env.overwrite(e, c, old, offset, c.Args[3], w)
	}
}

// overwrite puts part at an offset of the call's key, after zero bytes if the value is shorter, and
// replies with the new length. The event has the name of the command.
func (env *Env) overwrite(e *engine.Engine, c Call, old operand, offset int64, part []byte, w *resp.Writer) {
	if offset > int64(engine.MaxStringBytes-len(part)) {
		w.Error(errTooLong.Error())
		return
	}
	text := append(old.text, make([]byte, max(0, int(offset)+len(part)-len(old.text)))...)
	copy(text[offset:], part)
	e.StoreString(c.Key, text, old.expiryMillis)
	env.notify(notify.EventOfStrings, c.Command.Name, c.Key)
	w.Int(int64(len(text)))
}
