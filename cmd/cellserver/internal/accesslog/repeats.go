package accesslog

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

var (
	// requestIDNames has the IDs of one request first, and then those that several requests may share.
	requestIDNames = strings.Fields(`requestid reqid xrequestid requestuuid rid uniqueid auditid rayid trackingreference
spanid transactionid txnid txid correlationid xcorrelationid traceparent traceid trace`)
	statusNames = strings.Fields("status statuscode responsestatus responsecode httpstatus httpstatuscode")
)

const (
	// maxRecentRequests bounds the memory of repeats. It then starts again, and so misses a few.
	maxRecentRequests = 50_000
	// repeatWindow tells a request's lines from an ID that a counter gives again after a restart.
	repeatWindow = 5 * time.Minute
)

// checkOneLineEach chooses the fields by which repeats judges the lines.
func (c *chooser) checkOneLineEach(stamp *column) {
	c.assign(&c.layout.requestID, filter(c.usual(requestIDNames...), func(id *column) bool { return c.count(id, isID) > 0 }))
	if c.layout.hasFreeFields() { // other formats have a status in every line
		// The status describes the response, so its name may be foreign.
		outcomes := slices.Concat(c.checked(c.named(statusNames...), isDigits), c.checked(c.usual(durationNames...), isDuration))
		// A field that few lines have, such as an error's status, does not mark a request's end.
		c.assign(&c.layout.outcome, filter(outcomes, func(outcome *column) bool { return 4*c.count(outcome, isAny) >= len(c.rows) }))
	}
	if stamp.repeated >= len(c.rows) && strings.Contains(stamp.name, ".") {
		c.doubt("A line has several values of %s, and only its first request counts. Give each a line of its own, as with jq -c '.records[]'.", shellWord(stamp.name))
	}
}

// isID is false for the zeros that stand for no trace.
func isID(value []byte) bool { return !isAbsent(value) && len(bytes.Trim(value, "0-")) > 0 }

// repeats counts the calls whose lines may be about a request that has another line too, such as a firewall's,
// or one for its start. They all stay calls, since a retry has the same ID and path as well.
type repeats struct {
	recent map[uint64]seenRequest // by the hash of the ID and the path, in all files

	sameID, noMethod, noOutcome fieldCount
	lacksMethodField            bool // a line's method was not even empty
	hasOnlyPath                 bool // a line without a method had a path
}

type seenRequest struct {
	nanos  int64
	method uint64 // a hash, or 0 for none
}

// A fieldCount is a number of calls, and the field that has shown the last of them.
type fieldCount struct {
	calls int64
	field string
}

func (c *fieldCount) add(r *role) { c.calls, c.field = c.calls+1, r.name }

var requestSeed = maphash.MakeSeed()

// add notes the current line of a source.
func (r *repeats) add(s *source, nanos int64) {
	fields := s.in.fields
	method := s.method.value(fields)
	if s.method.name != "" && isAbsent(method) {
		r.noMethod.add(&s.method)
		r.lacksMethodField = r.lacksMethodField || s.method.isMissingIn(fields)
		r.hasOnlyPath = r.hasOnlyPath || s.target() != nil
	} else if s.outcome.isMissingIn(fields) {
		r.noOutcome.add(&s.outcome)
	}
	id := s.requestID.value(fields)
	if !isID(id) {
		return
	}
	if r.recent == nil || len(r.recent) == maxRecentRequests {
		r.recent = map[uint64]seenRequest{}
	}
	key := maphash.Comparable(requestSeed, [2]uint64{maphash.Bytes(requestSeed, id), maphash.Bytes(requestSeed, s.path.value(fields))})
	request := seenRequest{nanos: nanos}
	if !isAbsent(method) {
		request.method = maphash.Bytes(requestSeed, method)
	}
	if last, isKnown := r.recent[key]; isKnown && last.mayBe(request) {
		r.sameID.add(&s.requestID)
	}
	r.recent[key] = request
}

func (r seenRequest) mayBe(other seenRequest) bool {
	methodsAgree := r.method == other.method || r.method == 0 || other.method == 0
	return methodsAgree && time.Duration(r.nanos-other.nanos).Abs() <= repeatWindow
}

// isMissingIn reports whether the role has a field, and a line lacks it. An empty field is not missing.
func (r *role) isMissingIn(fields []field) bool {
	if r.name == "" {
		return false
	}
	for i := range fields {
		if r.names(&fields[i]) {
			return false
		}
	}
	return true
}

// warning returns the plainest sign that some of the calls are no requests of their own, or "".
func (r *repeats) warning(calls int64) string {
	const keepOne = "If a request has several lines, keep one of them with grep or jq."
	say := func(c fieldCount, sign, advice string) string {
		return fmt.Sprintf("%s of the %s came from a line %s %s. %s",
			describe.Number(c.calls), describe.Plural(calls, "call"), sign, shellWord(c.field), advice)
	}
	switch {
	// In any server's log, a few malformed requests have an empty method.
	case r.lacksMethodField, 10*r.noMethod.calls > calls:
		option := "--path /"
		if r.hasOnlyPath {
			option = "--method GET,POST,PUT,PATCH,DELETE"
		}
		return say(r.noMethod, "without", "If such lines are no requests of their own, leave them out with "+option)
	case r.sameID.calls > 0:
		return say(r.sameID, "that follows one with the same", keepOne)
	case r.noOutcome.calls > 0:
		return say(r.noOutcome, "without", keepOne)
	}
	return ""
}
