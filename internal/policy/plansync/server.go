package plansync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/policy"
)

const (
	// batchSize is the number of commands in a pipeline. It keeps the replies that a server buffers small.
	batchSize = 500
	// batchTimeout includes the retries, and outlasts a failover with the default timeouts.
	batchTimeout = time.Minute
)

// A server is a server, a cluster or the master that Sentinels name.
type server struct {
	client rueidis.Client
	file   *policy.Set
}

func openServer(client rueidis.Client) (*server, error) {
	ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
	defer cancel()
	reply, err := client.Do(ctx, client.B().Arbitrary("CL.POLICY", "LIST").Build().ToRetryable()).AsMap()
	if err != nil {
		return nil, fmt.Errorf("CL.POLICY LIST: %w", err)
	}
	field := reply["lines"]
	lines, _ := field.AsStrSlice()
	if len(lines) == 0 {
		return nil, errors.New("the server has no policies: start it with --policy-file")
	}
	file, err := policy.Parse("CL.POLICY LIST", strings.Join(lines, "\n")+"\n")
	if err != nil {
		return nil, fmt.Errorf("cannot read the server's policies, so run the sync of the server's version: %w", err)
	}
	return &server{client, file}, nil
}

func text(field rueidis.RedisMessage) string {
	value, _ := field.ToString()
	return value
}

// usage names any one policy, since CL.USAGE otherwise describes them all.
func (s *server) usage(c customer) rueidis.Completed {
	return s.client.B().Arbitrary("CL.USAGE").Keys(c.id).Args(s.file.Policies[0].Name).Build()
}

// An assignment is one of those in a reply of CL.USAGE.
type assignment struct {
	kind, policy, limit, value string
	isTemporary, isActive      bool
}

func assignmentsIn(usage map[string]rueidis.RedisMessage) (all []assignment) {
	field := usage["assignments"]
	replies, _ := field.ToArray()
	for _, reply := range replies {
		a, _ := reply.AsMap()
		end := a["ends_at"]
		all = append(all, assignment{text(a["kind"]), text(a["policy"]), text(a["limit"]), text(a["value"]), !end.IsNil(), text(a["state"]) == "active"})
	}
	return all
}

func lasting(all []assignment, kind string) string   { return valueOf(all, kind, false) }
func temporary(all []assignment, kind string) string { return valueOf(all, kind, true) }

// valueOf returns "" if there is no such assignment.
func valueOf(all []assignment, kind string, isTemporary bool) string {
	for _, a := range all {
		if a.kind == kind && a.isTemporary == isTemporary {
			return a.value
		}
	}
	return ""
}

// assign returns the command that sets a lasting assignment, or removes it if the value is empty. It
// leaves a temporary one alone.
func (s *server) assign(c change) rueidis.Completed {
	switch b := s.client.B(); {
	case c.to != "":
		return b.Arbitrary("CL.ASSIGN").Keys(c.customer.id).Args(c.kind, c.to).Build()
	case c.kind == planColumn:
		return b.Arbitrary("CL.UNASSIGN").Keys(c.customer.id).Args(c.kind, "LASTING").Build()
	default:
		return b.Arbitrary("CL.UNASSIGN").Keys(c.customer.id).Args(c.kind).Build()
	}
}

// pipeline sends a command for each item, and passes on each reply, which may be a refusal. handle stops
// it with an error, but still gets the rest of that batch, which has been sent. All commands must be safe
// to send twice.
func pipeline[T any](s *server, items iter.Seq[T], command func(T) rueidis.Completed, handle func(T, rueidis.RedisResult) error) (err error) {
	for batch := range batches(items) {
		commands := make([]rueidis.Completed, len(batch))
		for i, item := range batch {
			commands[i] = command(item).ToRetryable()
		}
		ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
		replies := s.client.DoMulti(ctx, commands...)
		cancel()
		for i, reply := range replies {
			err = cmp.Or(err, handle(batch[i], reply))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// batches returns the items in slices of up to batchSize, each valid until the next.
func batches[T any](items iter.Seq[T]) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		var batch []T
		for item := range items {
			if batch = append(batch, item); len(batch) == batchSize {
				if !yield(batch) {
					return
				}
				batch = batch[:0]
			}
		}
		if len(batch) > 0 {
			yield(batch)
		}
	}
}

// general returns an error, with advice, unless it is the refusal of one customer. Those have few codes,
// so any other is taken for a state of the server.
func general(err error) error {
	refusal, isRefusal := rueidis.IsRedisErr(err)
	switch {
	case errors.Is(err, context.DeadlineExceeded): // rueidis retries after these refusals, and then forgets them
		return errors.New("for a minute, the server has not answered, or only with CLUSTERDOWN, LOADING or TRYAGAIN")
	case errors.Is(err, rueidis.ErrNoSlot):
		return errors.New("the cluster has slots without a master")
	case !isRefusal:
		return err
	}
	// rueidis drops the code ERR, so such an error begins with a word in lower case.
	switch code, _, _ := strings.Cut(refusal.Error(), " "); {
	case code == "READONLY":
		return fmt.Errorf("%w (give the URL of the master)", err)
	case code == "MOVED":
		return fmt.Errorf("%w (in a cluster, the user needs +cluster|slots and +cluster|shards)", err)
	case code == "NOPERM" && !strings.Contains(refusal.Error(), "permissions to run"):
		return nil
	case code == "WRONGTYPE" || code != strings.ToUpper(code):
		return nil
	}
	return err
}
