package envoy

import (
	"bytes"
	"context"
	"io"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/inflight"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
)

const shop = `
domain: shop
descriptors:
  - {key: user, rate_limit: {unit: year, requests_per_unit: 1}, metadata: {owner: {team: a}, tier: 1}}
  - key: bucket
    rate_limit: {name: steady, unit: hour, requests_per_unit: 30}
    metadata: {cellserver: {period: 15m, burst: 2}, owner: {team: b, chat: c}, tier: 2}
  - {key: closed, rate_limit: {unit: hour, requests_per_unit: 1}, metadata: {cellserver: {on_failure: closed}}}
  - {key: open, rate_limit: {unit: hour, requests_per_unit: 1}, metadata: {cellserver: {on_failure: open}}}
`

func newService(t testing.TB, config gate.Config, answers settings.Answers) *Service {
	g := gatetest.New(t, config, shop)
	return &Service{Gate: g.Gate, Metrics: g.Metrics, Answers: answers}
}

// of returns a request with one descriptor for each key.
func of(keys ...string) string {
	return `{"domain":"shop","descriptors":[{"entries":[{"value":"ada","key":"` +
		strings.Join(keys, `"}]},{"entries":[{"value":"ada","key":"`) + `"}]}]}`
}

func (s *Service) call(request []byte) (*rls.RateLimitResponse, error) {
	response, err := s.shouldRateLimit(nil, context.Background(), func(m any) error {
		m.(*inflight.Message).Bytes = request
		return nil
	}, nil)
	typed, _ := response.(*rls.RateLimitResponse)
	return typed, err
}

func (s *Service) ask(t *testing.T, request string) *rls.RateLimitResponse {
	t.Helper()
	response, err := s.call(wire(t, parse(t, request)))
	if err != nil {
		t.Fatal(err)
	}
	return response
}

func wantJSON(t *testing.T, got proto.Message, text string) {
	t.Helper()
	want := got.ProtoReflect().New().Interface()
	if err := protojson.Unmarshal([]byte(text), want); err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v\nwant %v (%v)", got, want, err)
	}
}

func headersOf(response *rls.RateLimitResponse) string {
	var lines []string
	for _, h := range response.ResponseHeadersToAdd {
		lines = append(lines, h.Key+": "+h.Value)
	}
	return strings.Join(lines, "\n")
}

func TestStatusOfABucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, gate.Config{}, settings.Answers{Headers: settings.RetryAfter})
		const limit = `"currentLimit":{"name":"steady","requestsPerUnit":30,"unit":"MINUTE","unitMultiplier":15}`
		wantJSON(t, s.ask(t, of("bucket")),
			`{"overallCode":"OK","statuses":[{"code":"OK",`+limit+`,"limitRemaining":1,"durationUntilReset":"30s"}]}`)
		s.ask(t, of("bucket"))
		time.Sleep(10 * time.Second)
		refused := s.ask(t, of("bucket"))
		wantJSON(t, refused.Statuses[0], `{"code":"OVER_LIMIT",`+limit+`,"durationUntilReset":"20s"}`)
		if wait, _ := strconv.Atoi(strings.TrimPrefix(headersOf(refused), "Retry-After: ")); wait < 20 || wait > 24 {
			t.Errorf("got %q", headersOf(refused))
		}
	})
}

func TestOverrideWithAMultiplier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(1500 * time.Millisecond)
		const limit = `{"requestsPerUnit":5,"unit":"SECOND","unitMultiplier":120}`
		response := newService(t, gate.Config{}, settings.Answers{}).ask(t, `{"domain":"shop","descriptors":[{"limit":`+limit+`}]}`)
		wantJSON(t, response.Statuses[0], `{"code":"OK","currentLimit":`+limit+`,"limitRemaining":4,"durationUntilReset":"119s"}`)
	})
}

func TestQuotaHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := settings.Answers{
			Headers: settings.QuotaHeaders, LimitHeader: "L", RemainingHeader: "R", ResetHeader: "x-ratelimit-reset",
		}
		const standard = "L: 30\nR: 1\nx-ratelimit-reset: 30"
		const own = "\nRatelimit: \"steady\";r=1;t=30;a=1;w=30\nRatelimit-Policy: \"steady\";q=30;w=900\nX-Ratelimit-Limit: 2\nX-Ratelimit-Remaining: 1"
		if got := headersOf(newService(t, gate.Config{}, answers).ask(t, of("bucket"))); got != standard+own {
			t.Errorf("got\n%s", got)
		}
		if got := headersOf(newService(t, gate.Config{Shadow: true}, answers).ask(t, of("bucket"))); got != standard {
			t.Errorf("in shadow mode, got\n%s", got)
		}
		none := newService(t, gate.Config{}, settings.Answers{Headers: settings.NoHeaders})
		if refused := none.ask(t, of("user", "user")); refused.OverallCode != rls.RateLimitResponse_OVER_LIMIT || headersOf(refused) != "" {
			t.Errorf("got %v", refused)
		}
	})
}

func TestALongWaitTellsClientsNotToRetry(t *testing.T) {
	for _, headers := range []settings.Headers{settings.RetryAfter, settings.QuotaHeaders} {
		s := newService(t, gate.Config{}, settings.Answers{Headers: headers})
		s.Gate.SetRules(gatetest.New(t, gate.Config{}, "domain: shop\ndescriptors: [{key: user, rate_limit: {rule: 1/1000d}}]").Rules())
		s.ask(t, of("user"))
		if got := headersOf(s.ask(t, of("user"))); !strings.Contains(got, "X-Should-Retry: false") {
			t.Errorf("with --headers %s, got\n%s\nwant X-Should-Retry", headers, got)
		}
	}
}

func TestDynamicMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, gate.Config{}, settings.Answers{DynamicMetadata: true})
		const request = `"domain":"shop","descriptors":[{"entries":["user=ada"]},{"entries":["bucket=ada"]}]`
		wantJSON(t, s.ask(t, of("user", "bucket")).DynamicMetadata, `{`+request+`,"metadata":{"owner":{"team":"a","chat":"c"},"tier":1}}`)
		wantJSON(t, s.ask(t, of("user", "bucket")).DynamicMetadata, `{`+request+`,"metadata":{"owner":{"team":"b","chat":"c"},"tier":2}}`)
	})
}

func TestValuesThatAreNotUTF8AreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, gate.Config{}, settings.Answers{DynamicMetadata: true, Headers: settings.QuotaHeaders})
		request := bytes.Replace(wire(t, parse(t, of("user"))), []byte("ada"), []byte("a\xff\n"), 1)
		for _, want := range []rls.RateLimitResponse_Code{rls.RateLimitResponse_OK, rls.RateLimitResponse_OVER_LIMIT} {
			response, err := s.call(request)
			if _, unsendable := proto.Marshal(response); err != nil || unsendable != nil || response.OverallCode != want || response.DynamicMetadata == nil {
				t.Errorf("got %v, %v, %v", response, err, unsendable)
			}
		}
	})
}

func post(s *Service, body io.Reader) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest("POST", "/json", body))
	return w
}

func TestFailedStore(t *testing.T) {
	s := newService(t, gatetest.StoreDown(t), settings.Answers{Headers: settings.RetryAfter})
	wantJSON(t, s.ask(t, of("open")), `{"overallCode":"OK","statuses":[{"code":"OK"}]}`)
	wantJSON(t, s.ask(t, of("closed")), `{"overallCode":"OVER_LIMIT","statuses":[{"code":"OVER_LIMIT"}]}`)
	if w := post(s, strings.NewReader(of("closed"))); w.Code != 503 {
		t.Errorf("/json answers %d", w.Code)
	}
	s.Answers.FailureModeDeny = true
	if _, err := s.call(wire(t, parse(t, of("closed")))); status.Code(err) != codes.Unavailable {
		t.Errorf("got %v", err)
	}
}

func TestJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, gate.Config{}, settings.Answers{})
		padded := func(size int) string { return of("user") + strings.Repeat(" ", size-len(of("user"))) }
		for _, c := range []struct {
			body   io.Reader
			status int
			text   string
		}{
			{strings.NewReader(padded(maxJSONBytes + 1)), 413, "larger than 1 MiB"},
			{io.MultiReader(strings.NewReader(padded(maxJSONBytes + 1))), 413, "larger than 1 MiB"},
			{nil, 400, "POST a request such as"},
			{strings.NewReader(`{"colour":1}`), 400, `unknown field "colour"`},
			{strings.NewReader(`{"domain":"shop"}`), 400, "no descriptors"},
			{strings.NewReader(`{"domain":"shop","descriptors":[{}` + strings.Repeat(",{}", 1000) + "]}"), 400, "only 1000 descriptors"},
			{strings.NewReader(padded(maxJSONBytes)), 200, `"OK"`},
			{strings.NewReader("\uFEFF" + of("user")), 429, `"OVER_LIMIT"`},
		} {
			w := post(s, c.body)
			if w.Code != c.status || !strings.Contains(w.Body.String(), c.text) || (w.Header().Get("Retry-After") != "") != (c.status == 429) {
				t.Errorf("got %d %v %s, want %d %s", w.Code, w.Header(), w.Body, c.status, c.text)
			}
		}
	})
}

func TestErrorCodes(t *testing.T) {
	s := newService(t, gate.Config{}, settings.Answers{})
	if _, err := s.call(nil); status.Code(err) != codes.InvalidArgument {
		t.Errorf("an empty request: %v", err)
	}
	s.Gate.SetRules(nil)
	if _, err := s.call(wire(t, parse(t, of("user")))); status.Code(err) != codes.Unavailable {
		t.Errorf("without rules: %v", err)
	}
}

func BenchmarkShouldRateLimit(b *testing.B) {
	g := gatetest.New(b, gate.Config{}, "domain: shop\ndescriptors: [{key: 'k*', rate_limit: {unit: second, requests_per_unit: 100000000}}]")
	s, request := &Service{Gate: g.Gate, Metrics: g.Metrics}, wire(b, parse(b, of("k1", "k2", "k3")))
	b.ReportAllocs()
	for b.Loop() {
		if response, err := s.call(request); err != nil || response.OverallCode != rls.RateLimitResponse_OK {
			b.Fatal(response, err)
		}
	}
}
