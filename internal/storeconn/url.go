package storeconn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// A Target is what a URL says about a store.
type Target struct {
	Network            string   // "tcp" or "unix"
	Addrs              []string // at least one
	TLS                bool
	Username, Password string
	DB                 int

	MasterSet                          string // if set, Addrs are Sentinels
	SentinelUsername, SentinelPassword string
}

var singleParameters = []string{"db", "master_set", "sentinel_username", "sentinel_password"}

// ParseURL reads a URL as limiter.Config describes it. Its errors quote nothing from the URL: a
// password that was not escaped can end up in any part.
func ParseURL(text string) (t Target, err error) {
	u, err := url.Parse(text)
	if err != nil || u.Opaque != "" || strings.Contains(text, "#") {
		return t, errors.New("want redis://[user:password@]host[:port][/db], with special characters percent-encoded")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return t, errors.New("malformed parameters")
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch {
		case name == "addr":
		case !slices.Contains(singleParameters, name) && (name != "password" || u.Scheme != "unix"):
			return t, refuse(name)
		case len(query[name]) > 1 || query.Get(name) == "":
			return t, fmt.Errorf("parameter %s needs exactly one value", name)
		}
	}
	t.Username = u.User.Username()
	t.Password, _ = u.User.Password()
	if t.Password != "" && query.Has("password") {
		return t, errors.New("the password is given twice")
	}
	t.Password = cmp.Or(t.Password, query.Get("password"))
	t.MasterSet = query.Get("master_set")
	t.SentinelUsername, t.SentinelPassword = query.Get("sentinel_username"), query.Get("sentinel_password")
	if t.MasterSet == "" && t.SentinelUsername+t.SentinelPassword != "" {
		return t, errors.New("sentinel_username and sentinel_password need master_set")
	}

	db := query.Get("db")
	switch u.Scheme {
	case "unix":
		if u.Host != "" || u.Path == "" || t.MasterSet != "" || query.Has("addr") {
			return t, errors.New("want unix:///path/to/socket, without addr or master_set")
		}
		t.Network, t.Addrs = "unix", []string{u.Path}
	case "redis", "rediss":
		t.Network, t.TLS = "tcp", u.Scheme == "rediss"
		if path := strings.TrimPrefix(u.Path, "/"); path != "" {
			if db != "" {
				return t, errors.New("the database is given twice")
			}
			db = path
		}
		for _, addr := range append([]string{u.Host}, query["addr"]...) {
			if addr, err = t.withPort(addr); err != nil {
				return t, err
			}
			t.Addrs = append(t.Addrs, addr)
		}
	default:
		return t, errors.New("the scheme must be redis, rediss or unix")
	}
	if t.DB, err = strconv.Atoi(cmp.Or(db, "0")); err != nil || t.DB < 0 {
		return t, errors.New("the database must be a number from 0")
	}
	return t, nil
}

// withPort checks an address and adds the default port if it has none.
func (t *Target) withPort(addr string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		port = "6379"
		if t.MasterSet != "" {
			port = "26379"
		}
		host, port, err = net.SplitHostPort(addr + ":" + port)
	}
	if err != nil || host == "" || strings.ContainsAny(host, ",/@ ") {
		return "", errors.New("want one host[:port]; further ones go in addr parameters")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", errors.New("a port must be from 1 to 65535")
	}
	return net.JoinHostPort(host, port), nil
}
