// Package limitertest runs an application's tests on its real policy file:
//
//	func TestAPI(t *testing.T) {
//		l := limitertest.Start(t, "policies.conf").Limiter
//		if d := l.Decide(t.Context(), "alice", limiter.Policy{Name: "api", Plan: "pro"}); !d.Allowed {
//			t.Error("the first call is refused")
//		}
//	}
//
// Each test gets a server of its own, so it begins with empty counts and may run in parallel. The test fails
// if a call names an unknown policy or plan, is invalid or is decided by a failure mode, or if a cost is
// dropped. It also fails if the server rejects the call of any other client.
//
// The server runs in the test's process, on a port of the loopback interface and on the real clock. So it
// does not work under testing/synctest: let time pass with [Server.Advance]. It also tunes that process's
// garbage collector.
package limitertest
