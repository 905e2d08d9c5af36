package plansync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/slot"
)

const (
	// batchSize is the number of commands in a pipeline. It keeps the replies that a server buffers small.
	batchSize = 500
	// batchTimeout includes the retries, and outlasts a failover with the default timeouts.
	batchTimeout = time.Minute
)

// removeLastingPlan keeps a trial, which CL.UNASSIGN alone would end. As a script it is atomic, so no
// call misses the trial, and one that is granted during the sync stays too. The trial is assigned once
// beforehand, so that a refusal comes before the removal. Its end is rounded up to a whole second.
const removeLastingPlan = `
redis.setresp(3)
local trial
for _, assignment in ipairs(redis.call('CL.USAGE', KEYS[1], ARGV[1]).map.assignments) do
  local a = assignment.map
  if a.kind == 'plan' and a.ends_at then trial = {'CL.ASSIGN', KEYS[1], 'PLAN', a.value, 'EXAT', a.ends_at} end
end
if trial then redis.call(unpack(trial)) end
local removed = redis.call('CL.UNASSIGN', KEYS[1], 'PLAN')
if trial then redis.call(unpack(trial)) end
return removed`

// A server is a server, a cluster or the master that Sentinels name.
type server struct {
	client rueidis.Client
	plans  []string
	policy string // any one: CL.USAGE describes all policies unless it is given one
}

func openServer(client rueidis.Client) (*server, error) {
	ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
	defer cancel()
	reply, err := client.Do(ctx, client.B().Arbitrary("CL.POLICY", "LIST").Build()).AsMap()
	if err != nil {
		return nil, fmt.Errorf("CL.POLICY LIST: %w", err)
	}
	policies := texts(reply["policies"])
	if len(policies) == 0 {
		return nil, errors.New("the server has no policies: start it with --policy-file")
	}
	return &server{client, texts(reply["plans"]), policies[0]}, nil
}

func texts(array rueidis.RedisMessage) []string {
	all, _ := array.AsStrSlice()
	return all
}

func text(field rueidis.RedisMessage) string {
	value, _ := field.ToString()
	return value
}

func (s *server) usage(id string) rueidis.Completed {
	return s.client.B().Arbitrary("CL.USAGE").Keys(id).Args(s.policy).Build()
}

// lasting returns the value of a lasting assignment in a reply of CL.USAGE, or "" if there is none.
func lasting(usage map[string]rueidis.RedisMessage, kind string) string {
	field := usage["assignments"]
	assignments, _ := field.ToArray()
	for _, assignment := range assignments {
		a, _ := assignment.AsMap()
		if end := a["ends_at"]; text(a["kind"]) == kind && end.IsNil() {
			return text(a["value"])
		}
	}
	return ""
}

// assign returns the command that sets a lasting assignment, or removes it if the value is empty.
func (s *server) assign(id, kind, value string) rueidis.Completed {
	switch b := s.client.B(); {
	case value != "":
		return b.Arbitrary("CL.ASSIGN").Keys(id).Args(kind, value).Build()
	case kind == planColumn:
		return b.Eval().Script(removeLastingPlan).Numkeys(1).Key(id).Arg(s.policy).Build()
	default:
		return b.Arbitrary("CL.UNASSIGN").Keys(id).Args(kind).Build()
	}
}

// confirm returns an error if a node of these customers cannot save. What it shows of them may then be
// in memory only, from a change that got no OK. To find out, it removes an override that cannot exist.
func (s *server) confirm(customers []customer) error {
	const noName = "?" // of any policy or limit
	var probes []customer
	seen := map[int]bool{}
	for _, c := range customers {
		at := 0
		if s.client.Mode() == rueidis.ClientModeCluster {
			at = slot.Of([]byte(c.id))
		}
		if !seen[at] {
			seen[at], probes = true, append(probes, c)
		}
	}
	command := func(c customer) rueidis.Completed {
		return s.client.B().Arbitrary("CL.UNASSIGN").Keys(c.id).Args("LIMIT", noName, noName).Build()
	}
	err := pipeline(s, probes, command, func(_ customer, reply rueidis.RedisResult) error {
		if err := reply.Error(); err != nil && strings.HasPrefix(err.Error(), "MISCONF ") {
			return fmt.Errorf("a restart may lose what the server shows, so sync again when its disk works: %v", err)
		}
		return nil
	})
	if _, isRefusal := errors.AsType[*rueidis.RedisError](err); isRefusal {
		return nil // a replica, or a user who may only read, can still find that nothing differs
	}
	return err
}

// pipeline sends a command for each item, and passes on each reply, which may be a refusal. It stops at
// an error that would meet every other command too. All commands must be safe to send twice.
func pipeline[T any](s *server, items []T, command func(T) rueidis.Completed, handle func(T, rueidis.RedisResult) error) error {
	for batch := range slices.Chunk(items, batchSize) {
		commands := make([]rueidis.Completed, len(batch))
		for i, item := range batch {
			commands[i] = command(item).ToRetryable()
		}
		ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
		replies := s.client.DoMulti(ctx, commands...)
		cancel()
		for i, reply := range replies {
			err := general(reply.Error())
			if err == nil {
				err = handle(batch[i], reply)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// general returns an error, with advice, unless it is the refusal of one customer.
func general(err error) error {
	refusal, isRefusal := rueidis.IsRedisErr(err)
	if !isRefusal {
		return err
	}
	switch code, _, _ := strings.Cut(refusal.Error(), " "); {
	case code == "READONLY":
		return fmt.Errorf("%w (give the URL of the master)", err)
	case code == "MOVED":
		return fmt.Errorf("%w (in a cluster, the user needs +cluster|slots and +cluster|shards)", err)
	case strings.Contains(refusal.Error(), "permissions to run"):
		return err
	}
	return nil
}
