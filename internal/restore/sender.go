package restore

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"strconv"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/persistence"
)

const (
	// A batch is sent once it has batchKeys keys or batchBytes bytes, which bounds the memory on both sides.
	batchKeys  = 1000
	batchBytes = 256 << 10
	// timeout is for one batch with its retries, or one question. It outlasts the election of a leader.
	timeout = 30 * time.Second
)

// A sender is the loader's sink. After an error it sends nothing more.
type sender struct {
	persistence.Sink // wants all strings, and has the methods that only an AOF needs

	root          fs.FS
	connect       func(db int) (rueidis.Client, error)
	first, client rueidis.Client // for database 0, and for db
	db            int
	batch         []rueidis.Completed
	bytes         int // in batch

	restored, plain int64 // keys that the server took, and those that limits-only refused
	err             error
}

func (s *sender) Store(db int, key []byte, tatNanos int64) {
	s.add(db, key, persistence.AppendPayload(nil, tatNanos), persistence.ExpiryMillis(tatNanos))
}

func (s *sender) StoreString(db int, key, value []byte, expiryMillis int64) {
	if expiryMillis == persistence.NoExpiry {
		expiryMillis = 0
	}
	s.add(db, key, persistence.AppendStringPayload(nil, value), expiryMillis)
}

func (s *sender) add(db int, key, payload []byte, expiryMillis int64) {
	if db != s.db && s.err == nil {
		s.flush()
		s.use(db)
	}
	if s.err != nil {
		return
	}
	command := s.client.B().Arbitrary("RESTORE").Keys(string(key)).
		Args(strconv.FormatInt(expiryMillis, 10), rueidis.BinaryString(payload), "REPLACE", "ABSTTL")
	s.batch, s.bytes = append(s.batch, command.Build().ToRetryable()), s.bytes+len(key)+len(payload)
	if len(s.batch) >= batchKeys || s.bytes >= batchBytes {
		s.flush()
		s.err = cmp.Or(s.err, checkMemory(s.root, 0))
	}
}

// use changes the database. Each has its own client, because a reconnection would undo a SELECT.
func (s *sender) use(db int) {
	if s.client != s.first {
		s.client.Close()
	}
	if s.client, s.db = s.first, db; db == 0 {
		return
	}
	if client, err := s.connect(db); err == nil {
		s.client = client
	} else if s.err == nil {
		s.err = fmt.Errorf("cannot use database %d: %w", db, err)
	}
}

func (s *sender) flush() {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, reply := range s.client.DoMulti(ctx, s.batch...) {
		switch err := reply.Error(); {
		case err == nil:
			s.restored++
		case persistence.IsNotTATReply(err.Error()):
			s.plain++
		case err == context.DeadlineExceeded:
			s.err = fmt.Errorf("a server or the cluster has been down for %v", timeout)
		default:
			s.err = err
		}
	}
	s.batch, s.bytes = nil, 0
}
