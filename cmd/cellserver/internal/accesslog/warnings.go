package accesslog

import (
	"bytes"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/caller"
)

// cloudflare has the ranges of www.cloudflare.com/ips. They only lead to a warning, and are never trusted.
var cloudflare = networks(`173.245.48.0/20 103.21.244.0/22 103.22.200.0/22 103.31.4.0/22 141.101.64.0/18 108.162.192.0/18
190.93.240.0/20 188.114.96.0/20 197.234.240.0/22 198.41.128.0/17 162.158.0.0/15 104.16.0.0/13 104.24.0.0/14 172.64.0.0/13
131.0.72.0/22 2400:cb00::/32 2606:4700::/32 2803:f800::/32 2405:b500::/32 2405:8100::/32 2a06:98c0::/29 2c0f:f248::/32`)

const (
	// A caller with proxyPercent of at least proxyCalls looks like a proxy.
	proxyPercent, proxyCalls = 90, 20
	// suspectPercent of the calls from likely proxies can decide who the busiest callers are.
	suspectPercent = 10

	nameTheCaller = "Name a field with X-Forwarded-For or an API key with --by, or begin to log one."
	unlessClients = "If these are your clients, add --trusted-proxies none"
)

// hopCounts describes the calls with forwarded addresses.
type hopCounts struct {
	calls     int64
	untrusted int64      // those whose caller has named a client of its own
	example   netip.Addr // the last such caller
}

func (h *hopCounts) check(client netip.Addr, hops []byte) {
	first, _, _ := bytes.Cut(hops, []byte(","))
	if origin := parseAddress(first); origin != client && origin.IsValid() && client.IsValid() {
		h.untrusted++
		h.example = client
	}
}

// Warnings says why figures about the log may mislead, given the calls of each caller. A warning names
// no key, since that may be a secret.
func (l *Log) Warnings(calls []int64) []string {
	warnings := appendNew(append([]string{}, l.doubts...), l.unnamed.warning(), l.repeats.warning(l.Calls))
	add := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	var skipped int64
	for _, s := range l.Skips {
		skipped += s.Lines
	}
	o := &l.Options
	if lines := skipped + l.Calls + l.Unselected; 2*skipped > lines && o.WithoutKey != Skipped {
		add("Most lines were skipped: %s of %s. If they are requests, name their caller with --by, or their format with --log-format.",
			describe.Number(skipped), describe.Number(lines))
	}
	if 100*l.unreadDurations > l.Calls {
		add("%s had no readable duration, and counted at the time stamp. Name a field with plain numbers with --duration, or none.",
			describe.Plural(l.unreadDurations, "call"))
	}
	if 2*l.Keyless > l.Calls && o.WithoutKey == "" {
		add("Most calls have no %s, and count by their address. Check the field of --by, or confirm this with --without-key address", shellWord(o.By))
	}
	if len(l.addressFields) > len(l.Formats) && o.By == "" {
		add("The files have their callers in different fields. Name the right one with --by.")
	}
	if o.Proxies != nil && len(o.Proxies.TrustedProxies) > 0 && l.hops.calls == 0 && (o.By == "" || l.Keyless > 0) {
		add("No forwarded addresses were found, so --trusted-proxies changes nothing. Name their field with --forwarded.")
	}
	if slices.ContainsFunc(l.Callers, isRedacted) {
		add("The server has logged keys as REDACTED, which makes them one caller. Name another field with --by.")
	}
	if o.OneCaller || slices.Contains(l.Formats, monitor{}.String()) {
		return warnings
	}
	return appendNew(warnings, l.proxyWarning(calls))
}

func isRedacted(name string) bool {
	return len(name) <= len("[redacted]") && strings.EqualFold(strings.Trim(name, "[]"), "redacted")
}

// proxyWarning returns the plainest sign that callers stand for many clients, or "".
func (l *Log) proxyWarning(calls []int64) string {
	most := slices.Max(calls)
	busiest := l.Callers[slices.Index(calls, most)]
	dominates := l.Calls >= proxyCalls && most*100 >= l.Calls*proxyPercent || most == l.Calls && most > 1
	tolerated := int64(suspectPercent)
	if l.Options.Proxies != nil { // the rest are then more likely clients that forge the header
		tolerated = 50
	}
	switch own, cdn := l.percentIn(l.Options.proxies(), calls), l.percentIn(cloudflare, calls); {
	case dominates && !CallerAddress(busiest).IsValid():
		return fmt.Sprintf("%d%% of the calls are one caller's. %s For one limit on all calls, use --one-caller.", most*100/l.Calls, nameTheCaller)
	case l.Options.Proxies != nil && len(l.Options.Proxies.TrustedProxies) == 0:
	case l.hops.untrusted*100 > l.Calls*tolerated:
		return fmt.Sprintf("%d%% of the calls come from callers that forward for other addresses, such as %s, so they look like proxies. "+
			"Name all of your proxies and your CDN with --trusted-proxies.", min(100, l.hops.untrusted*100/l.Calls), l.hops.example)
	case dominates:
		return fmt.Sprintf("%d%% of the calls come from %s, which looks like a proxy. %s %s", most*100/l.Calls, busiest, nameTheCaller, unlessClients)
	case cdn >= suspectPercent:
		return fmt.Sprintf("%d%% of the calls come from Cloudflare's proxies. %s", cdn, nameTheCaller)
	case own >= suspectPercent && l.Options.Proxies == nil:
		return fmt.Sprintf("%d%% of the calls come from private addresses, which look like proxies. %s "+
			"If these are your clients, name only the real proxies with --trusted-proxies, or none.", own, nameTheCaller)
	case own > tolerated:
		return fmt.Sprintf("%d%% of the calls come from the trusted proxies themselves. %s", own, nameTheCaller)
	case most >= proxyCalls && l.Options.Proxies == nil && (privateProxies.Trusts(CallerAddress(busiest)) || cloudflare.Trusts(CallerAddress(busiest))):
		return fmt.Sprintf("The busiest caller, %s, looks like a proxy or a health check. Leave its own requests out with --path, "+
			"or name the field of X-Forwarded-For with --forwarded.", busiest)
	}
	return ""
}

// percentIn estimates the share of calls from some networks, by a few thousand that are evenly spread.
func (l *Log) percentIn(networks caller.Addresses, calls []int64) int64 {
	step := 1 + l.Calls/5000
	var ahead, hits int64
	for i, n := range calls {
		if ahead += n; ahead >= step {
			if networks.Trusts(CallerAddress(l.Callers[i])) {
				hits += ahead / step
			}
			ahead %= step
		}
	}
	return 100 * hits / (l.Calls / step)
}

var plainWord = regexp.MustCompile(`^[\w.:@-]+$`)

// shellWord returns a field's name so that it is safe to paste into a shell.
func shellWord(name string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return "'" + strings.ReplaceAll(describe.Name(name), "'", `'\''`) + "'"
}

// DurationWarning asks whether the times are starts or ends, given a figure for each reading.
func (l *Log) DurationWarning(asEnds, asStarts string) string {
	field := shellWord(l.GuessedDurations[0])
	return fmt.Sprintf("The times were taken for the requests' ends, and %s was subtracted: %s. If they are starts, %s. "+
		"For starts add --duration none, and for ends --duration %[1]s", field, asEnds, asStarts)
}
