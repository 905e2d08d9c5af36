//go:build linux

package faulttest

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// A kind is a way to count calls. A key's name ends in its kind. No call is given back during a test.
type kind string

const (
	bucket  kind = "bucket"
	sliding kind = "sliding"
	logged  kind = "log"
	permits kind = "permits"
	counter kind = "counter" // INCR, with the limit applied by the client
	planned kind = "policy"  // CL.CHECK: the key is an identity, whose plan has the limit
)

// stringKinds are the kinds whose keys are not TATs.
var stringKinds = []kind{sliding, logged, permits, counter}

func keyOf(prefix string, k kind) string { return prefix + ":" + string(k) }

func kindOf(key string) kind { return kind(key[strings.LastIndexByte(key, ':')+1:]) }

// capped returns the limit, or the largest that the kind takes.
func (k kind) capped(limit int) int {
	if k == logged || k == permits {
		return min(limit, 1000)
	}
	return limit
}

var holders atomic.Int64 // of permits: each call has its own

// callOn returns a command that counts one call on a key.
func callOn(key string, limit int) string {
	k := kindOf(key)
	switch limit = k.capped(limit); k {
	case sliding:
		return fmt.Sprintf("CL.THROTTLE %s SLIDING %d 1000000000", key, limit)
	case logged:
		return fmt.Sprintf("CL.THROTTLE %s LOG %d 86400", key, limit)
	case permits:
		return fmt.Sprintf("CL.ACQUIRE %s %d 86400000 %d", key, limit, holders.Add(1))
	case counter:
		return "INCR " + key
	case planned:
		return fmt.Sprintf("CL.CHECK %s load 1", key)
	}
	return fmt.Sprintf("CL.THROTTLE %s %d 1 3600", key, limit-1)
}

// isDecision reports whether a reply to that command admits or refuses the call.
func isDecision(reply respclient.Reply) bool {
	_, isCount := reply.Integer()
	return isCount || reply.IsArray()
}

// ordinalOf returns how many calls the key has admitted by a decision, and whether this is one of them.
func ordinalOf(key string, limit int, reply respclient.Reply) (ordinal int, admitted bool) {
	k := kindOf(key)
	if k == counter {
		count, _ := reply.Integer()
		return min(int(count), limit), int(count) <= limit
	}
	remaining := reply.Elements[2]
	if k == planned {
		remaining = reply.Elements[3].Elements[0].Elements[7]
	}
	n, _ := remaining.Integer()
	if k != permits {
		n = int64(k.capped(limit)) - n
	}
	return int(n), reply.Elements[0].Text == "0"
}
