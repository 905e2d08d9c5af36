package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/rueidis"
)

func TestTrackedReadsAreRefused(t *testing.T) {
	parallel(t)
	refused, s := "-"+errTrackedRead.Error(), startServer(t, nil)
	dialogue{{"SET k 1", "OK"}}.run(t, dial(t, s))
	for _, steps := range []dialogue{
		{
			{"CLIENT TRACKING ON", "OK"}, {"GET k", refused}, {"MGET k other", refused}, {"CL.PROBE t 1 1 1", refused},
			{"EVAL_RO return 1 k", refused}, {"DBSIZE", "1"}, {"CL.THROTTLE t 1 1 1", "[0 2 1 -1 1]"}, {"INCRBY k 0", "1"},
			{"EVAL return(redis.call('get',KEYS[1])) 1 k", `"1"`}, {"CLIENT TRACKING OFF", "OK"}, {"GET k", `"1"`},
		},
		{
			{"CLIENT TRACKING ON OPTIN", "OK"}, {"GET k", `"1"`},
			{"CLIENT CACHING YES", "OK"}, {"CLIENT GETREDIR", "0"}, {"GET k", refused}, {"GET k", `"1"`},
			{"CLIENT CACHING YES", "OK"}, {"MULTI", "OK"}, {"PING", "QUEUED"}, {"GET k", refused}, {"EXEC", "-" + errExecAborted}, {"GET k", `"1"`},
			{"MULTI", "OK"}, {"CLIENT CACHING YES", "QUEUED"}, {"GET k", "QUEUED"}, {"EXEC", "[OK " + refused + "]"}, {"GET k", `"1"`},
		},
		{
			{"CLIENT TRACKING ON OPTOUT", "OK"}, {"CLIENT CACHING NO", "OK"}, {"GET k", `"1"`}, {"GET k", refused},
			{"CLIENT CACHING NO", "OK"}, {"MULTI", "OK"}, {"GET k", "QUEUED"}, {"EXEC", `["1"]`}, {"GET k", refused},
			{"RESET", "RESET"}, {"GET k", `"1"`},
		},
		{{"CLIENT TRACKING ON BCAST", "-" + errBroadcast.Error()}, {"GET k", `"1"`}},
	} {
		steps.run(t, dial(t, s))
	}
}

// rueidis turns tracking on whenever it connects.
func TestStockClientDecidesButDoesNotCache(t *testing.T) {
	parallel(t)
	address := fmt.Sprintf("127.0.0.1:%d", startServer(t, nil).config().Port)
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx := t.Context()
	if got, err := client.Do(ctx, client.B().ClThrottle().Key("t").MaxBurst(1).CountPerPeriod(1).Period(1).Build()).AsIntSlice(); len(got) != 5 {
		t.Errorf("CL.THROTTLE returns %v, %v", got, err)
	}
	if err := client.DoCache(ctx, client.B().Get().Key("t").Cache(), time.Hour).Error(); err == nil || "ERR "+err.Error() != errTrackedRead.Error() {
		t.Errorf("a cached GET returns the error %v, want %v", err, errTrackedRead)
	}
	if err := client.Do(ctx, client.B().Get().Key("t").Build()).Error(); err != nil {
		t.Errorf("a plain GET: %v", err)
	}
}

func TestTrackedReadInWholeTransactionIsRefused(t *testing.T) {
	s := newStage(t)
	c, transport := s.join()
	s.say(c, encodeLines("CLIENT TRACKING ON", "MULTI", "GET k", "EXEC"))
	s.rest()
	if got, want := transport.got.String(), "+OK\r\n+OK\r\n-"+errTrackedRead.Error()+"\r\n-"+errExecAborted+"\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
