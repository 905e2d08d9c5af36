package replay

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/rule/caller"
)

// checkOptions refuses options that could take no effect.
func checkOptions(call *cli.Call) error {
	for _, name := range strings.Fields(`by address forwarded time duration cost method-field path-field
		log-format without-key headroom policy-file plans html`) {
		if values := call.Values(name); len(values) > 1 || slices.Contains(values, "") {
			return fmt.Errorf("--%s takes one value", name)
		}
	}
	for _, pair := range [][2]string{
		{"one-caller", "by"}, {"one-caller", "address"}, {"one-caller", "forwarded"}, {"one-caller", "trusted-proxies"},
		{"headroom", "rule"}, {"headroom", "policy-file"},
	} {
		if call.Has(pair[0]) && call.Has(pair[1]) {
			return fmt.Errorf("--%s does not go with --%s", pair[0], pair[1])
		}
	}
	if call.Has("without-key") && !call.Has("by") {
		return errors.New("--without-key needs --by")
	}
	return nil
}

func parseHeadroom(call *cli.Call) (int64, error) {
	percent, err := strconv.ParseInt(strings.TrimSuffix(call.Value("headroom", "100"), "%"), 10, 64)
	if err != nil || percent < 0 || percent > 10_000 {
		return 0, errors.New("--headroom takes a whole percentage from 0 to 10000")
	}
	return percent, nil
}

func logOptions(call *cli.Call) (o accesslog.Options, err error) {
	value := func(name string) string { return call.Value(name, "") }
	o = accesslog.Options{
		By: value("by"), Address: value("address"), Forwarded: value("forwarded"), Time: value("time"), Cost: value("cost"),
		MethodField: value("method-field"), PathField: value("path-field"), Paths: call.Values("path"),
		WithoutKey: accesslog.WithoutKey(value("without-key")), OneCaller: call.Has("one-caller"),
	}
	o.Duration, o.DurationUnit = accesslog.CutUnit(value("duration"))
	switch o.WithoutKey {
	case "", accesslog.ByAddress, accesslog.Skipped, accesslog.Shared:
	default:
		return o, errors.New("--without-key takes address, skip or shared")
	}
	if call.Has("log-format") {
		o.Format, err = accesslog.ParseFormat(value("log-format"))
		if err != nil {
			return o, fmt.Errorf("--log-format: %w", err)
		}
	}
	if lists := call.Values("trusted-proxies"); len(lists) > 0 {
		proxies, err := caller.ParseProxies(strings.Join(lists, ","))
		if err != nil || slices.Contains(lists, "") {
			return o, fmt.Errorf("--trusted-proxies %w", cmp.Or(err, errors.New("takes addresses, or none")))
		}
		o.Proxies = &caller.Addresses{TrustedProxies: proxies}
	}
	for _, list := range call.Values("method") {
		methods := strings.Fields(strings.ReplaceAll(list, ",", " "))
		if len(methods) == 0 {
			return o, errors.New("--method takes a method, such as POST")
		}
		o.Methods = append(o.Methods, methods...)
	}
	for _, path := range o.Paths {
		if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, "*?") {
			return o, errors.New("--path takes the start of a path, such as /api/, without a pattern or a query")
		}
	}
	return o, nil
}
