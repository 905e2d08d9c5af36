package server

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
)

func TestRemovalOfAssignmentsIsLogged(t *testing.T) {
	parallel(t)
	const among = ", with any assignments among them"
	s, logged := startLogged(t, policyFileWith(t, withPro, func(c *Config) { c.Shards = 2 }))
	c := dial(t, s)
	c.expect("ACL SETUSER ops on >x ~* +@all", "OK")
	c.expect("AUTH ops x", "OK")
	for _, row := range []struct{ commands, want string }{
		{"FLUSHDB", "FLUSHDB of database 0 WHO: removed 2 keys" + among},
		{"FLUSHALL ASYNC", "FLUSHALL WHO: removed 3 keys" + among},
		{"SWAPDB 0 5", "SWAPDB 0 5 WHO: moved 2 keys" + among},
		{"MULTI; SELECT 1; FLUSHDB; EXEC", "FLUSHDB of database 1 WHO: removed 1 key" + among},
		{"EVAL redis.call('FLUSHALL') 0", "FLUSHALL WHO: removed 3 keys" + among},
		{"DEL cl:{a}", `DEL "cl:{a}" in database 0 WHO: removed all assignments of that caller`},
		{"UNLINK k cl:{b} cl:{nobody}", `UNLINK "cl:{b}" in database 0 WHO: removed all assignments of that caller`},
		{"SET k 1; DEL k cl:{nobody}; SWAPDB 0 0; SWAPDB 4 5; FLUSHDB NOW; SELECT 2; FLUSHDB", ""},
	} {
		for _, command := range []string{"FLUSHALL", "SELECT 1", "SET k 1", "SELECT 0", "CL.ASSIGN a BLOCK", "CL.ASSIGN b BLOCK"} {
			c.expect(command, "OK")
		}
		before := len(logged())
		for command := range strings.SplitSeq(row.commands, "; ") {
			c.run(command)
		}
		_, got, _ := strings.Cut(strings.TrimSpace(logged()[before:]), " * ")
		if want := strings.Replace(row.want, "WHO", `by "ops" from `+c.LocalAddr().String(), 1); got != want {
			t.Errorf("%s logs %q, want %q", row.commands, got, want)
		}
	}
}

// TestChangeOfClosedConnectionIsLogged: the line has the client's address even if the connection closes
// between the parsing of its call and the execution, as it can while a long script interrupts the batch.
func TestChangeOfClosedConnectionIsLogged(t *testing.T) {
	parallel(t)
	for _, command := range []string{"CL.ASSIGN a EXEMPT", "CL.UNASSIGN a ALL", "DEL cl:{a}"} {
		s, logged := startLogged(t, policyFileWith(t, withPro, func(c *Config) { c.Shards = 1 }))
		dial(t, s).expect("CL.ASSIGN a BLOCK", "OK")
		c := dial(t, s)
		id, _ := strconv.ParseInt(c.run("CLIENT ID"), 10, 64)
		s.loops[0].post(&envelope{OnShard: true, Deliver: func(l *loop) {
			b, served := l.takeBatch(), l.conns[id]
			l.admit(b, served, bytes.Fields([]byte(command)), false, true)
			l.close(served)
			l.execute(b)
		}})
		if err := s.awaitLookAround(); err != nil {
			t.Fatal(err)
		}
		if want := "from " + c.LocalAddr().String() + ":"; !strings.Contains(logged(), want) {
			t.Errorf("%s logs no line with %q:\n%s", command, want, logged())
		}
	}
}
