package xds

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	rlsconfig "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

func pack(t *testing.T, messages ...proto.Message) (resources []*anypb.Any) {
	t.Helper()
	for _, message := range messages {
		resource, err := anypb.New(message)
		if err != nil {
			t.Fatal(err)
		}
		resources = append(resources, resource)
	}
	return resources
}

func TestResourceMeansWhatAFileMeans(t *testing.T) {
	// This is both YAML and the JSON of a resource.
	text := []byte(`{"domain": "d", "descriptors": [
  {"key": "a", "value": "true", "shadow_mode": true, "detailed_metric": true, "descriptors": [
    {"key": "b", "quota_mode": true, "rate_limit": {"name": "n", "unit": "WEEK", "requests_per_unit": 4294967295}}]},
  {"key": "free", "rate_limit": {"unlimited": true, "replaces": [{"name": "n"}]}},
  {"key": "never", "shadow_mode": true, "detailed_metric": true, "rate_limit": {"unit": "SECOND", "requests_per_unit": 0}},
  {"key": "plan", "rate_limit": {"unit": "MONTH", "requests_per_unit": 9}, "metadata": {"cellserver": {
    "calendar": "month", "zone": "Europe/Berlin", "limits": [{"count": 3, "calendar": "day"},
    {"count": 2, "period": "1m", "algorithm": "log"}, {"count": 2, "period": "1m", "algorithm": "sliding"}]}}},
  {"key": "rule", "metadata": {"cellserver": {"rule": "100/1m burst 20", "limits": [{"rule": "5k/month"}]}}},
  {"key": "named", "rate_limit": {"name": "m"}, "metadata": {"cellserver": {"rule": "5/15m log"}}},
  {"key": "smooth", "rate_limit": {"unit": "MONTH", "requests_per_unit": 5000000}, "metadata": {"team": "x",
    "cellserver": {"burst": 2000000, "headroom": 0.5, "limits": [{"name": "daily", "count": 3, "period": "1d"}]}}}]}`)
	config := &rlsconfig.RateLimitConfig{}
	if err := protojson.Unmarshal(text, config); err != nil {
		t.Fatal(err)
	}
	compile := func(files []*rules.File, err error) (all []string) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		set, err := rules.Compile(files, false)
		if err != nil {
			t.Fatal(err)
		}
		for rule := range set.Rules() {
			var entries []rules.Entry // a metric's name shows detailed_metric
			for range strings.Count(rule.Path, ".") {
				entries = append(entries, rules.Entry{Key: "k", Value: "v"})
			}
			all = append(all, fmt.Sprint(rule.Path, rule.Name, rule.Replaces, rule.Limits, rule.Unlimited, rule.Shadow,
				rule.Quota, rule.Metadata, rule.MetricName("d", entries)))
		}
		return all
	}
	file, err := rules.Parse("d", text)
	want, got := compile([]*rules.File{file}, err), compile(convert(pack(t, config)))
	if len(got) != 7 || !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestConvertReportsFaults(t *testing.T) {
	noUnit, futureUnit := hourly("first", "a"), hourly("second", "b")
	noUnit.Descriptors[0].RateLimit.Unit, futureUnit.Descriptors[0].RateLimit.Unit = 0, 99
	files, err := convert(pack(t, futureUnit, hourly("good", "c"), noUnit))
	if files != nil || err == nil || !strings.HasPrefix(err.Error(), "first") || !strings.Contains(err.Error(), "\nsecond") {
		t.Errorf("got %v, %v", files, err)
	}
	if _, err := convert(pack(t, &rlsconfig.RateLimitPolicy{})); err == nil {
		t.Error("a resource of another type was accepted")
	}
}
