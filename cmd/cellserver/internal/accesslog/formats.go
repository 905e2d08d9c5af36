package accesslog

import (
	"fmt"
	"strings"
	"sync"
)

const (
	haproxyLog   = "HAProxy's HTTP log"
	apacheFormat = "the given Apache format"
)

const (
	envoyStart   = `[$start_time] "$request" $status $flags `
	envoyRest    = `$bytes_received $bytes $duration_ms $upstream_ms "$x_forwarded_for" "$agent" "$request_id" "$host" "$upstream"`
	istioEnd     = ` $upstream_cluster $upstream_local $local_address $address $server_name`
	awsBalancer  = ` $balancer $address_port $target $request_processing_time $target_processing_time $response_processing_time $status $target_status $bytes_received $bytes "$request" "$agent"`
	nginxAndHost = `$address - $user [$time] $host "$request" $status $bytes`
)

// textFormats are the default formats of other programs, in nginx's notation. A line may have further
// fields at its end, so a longer format stands before one that it begins with.
var textFormats = []struct{ key, name, notation string }{
	{"istio", "Istio's log", envoyStart + `$details $termination "$upstream_failure" ` + envoyRest + istioEnd},
	{"envoy", "Envoy's log", envoyStart + envoyRest},
	{"haproxy", haproxyLog, `$address_port [$start_time] $frontend $backend $timers $status $bytes ` +
		`$request_cookie $response_cookie $termination $connections $queues $captures"$request`},
	{"apisix", "APISIX's log", nginxAndHost + ` $request_time "$referer" "$agent" $upstream`},
	{"host", "combined log with a host", nginxAndHost + ` "$referer" "$agent"`},
	{"alb", "AWS Application Load Balancer's log", `$type $time` + awsBalancer +
		` $ssl_cipher $ssl_protocol $target_group "$trace" "$host" "$certificate" $rule_priority $request_creation_time`},
	{"elb", "AWS Classic Load Balancer's log", `$start_time` + awsBalancer},
}

// A Format is a syntax of lines.
type Format struct {
	key       string        // for --log-format
	newReader func() format // each file needs its own
}

// knownFormats has all but CSV, which needs a header. Of two that read as many calls, the first wins.
var knownFormats = sync.OnceValue(func() []Format {
	all := []Format{
		{"combined", func() format { return combined{fieldNames{}} }},
		{"json", func() format { return &jsonLines{names: fieldNames{}} }},
		{"monitor", func() format { return monitor{} }},
	}
	for _, row := range textFormats {
		all = append(all, Format{row.key, newPattern(row.name, nginxTokens(row.notation)).newReader})
	}
	return append(all,
		Format{"w3c", func() format { return &w3c{} }},
		Format{"logfmt", func() format { return logfmt{fieldNames{}} }})
})

// ParseFormat reads the name of a format, or a format string of nginx or Apache.
func ParseFormat(text string) (*Format, error) {
	var keys []string
	for _, f := range knownFormats() {
		if strings.EqualFold(text, f.key) {
			return &f, nil
		}
		keys = append(keys, f.key)
	}
	text = unquoteDirective(text)
	var p pattern
	switch {
	case nginxVariable.MatchString(text):
		p = newPattern("the given nginx format", nginxTokens(text))
	case strings.Contains(text, "%"):
		tokens, err := apacheTokens(text)
		if err != nil {
			return nil, err
		}
		p = newPattern(apacheFormat, tokens)
	default:
		return nil, fmt.Errorf("give nginx's log_format or Apache's LogFormat in single quotes, or one of: %s", strings.Join(keys, ", "))
	}
	p.hasEscapes = true
	return &Format{newReader: p.newReader}, nil
}
