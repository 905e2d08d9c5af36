package settings

import (
	"cmp"
	"errors"
	"math"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
)

// maxPrefixBytes is the limit of limiter.Config.Prefix.
const maxPrefixBytes = 256

// store builds a URL for package limiter. No message quotes any part of a URL, since a password
// that was not escaped can end up in any of them.
func (in *input) store() Store {
	s := Store{
		LocalShare: in.number(in.option("local-share"), 0.0001, 1),
		KeyPrefix:  in.option("key-prefix").text,
	}
	if v := in.option("store-timeout"); v.isSet() {
		s.Timeout = in.duration(v, "10us", "1h")
	}
	_ = s.OnFailure.UnmarshalText([]byte(in.choice(in.option("on-failure"), "local", "open", "closed"))) // choice reports a fault
	if strings.ContainsAny(s.KeyPrefix, "{}") || len(s.KeyPrefix) > maxPrefixBytes {
		in.reject(in.option("key-prefix"), "at most 256 bytes, without braces")
	}
	if in.hasFlag("deny-cache") {
		s.DenyCache = in.boolean(in.option("deny-cache"))
	} else {
		s.DenyCache = in.integer(in.variable("LOCAL_CACHE_SIZE_IN_BYTES").or("0"), 0, math.MaxInt64) > 0
	}

	if name := in.emptyStoreVariable(); name != "" {
		in.fail("%s is empty; give it the store's address, or unset it to count in each instance alone", name)
		return s
	}

	var u *url.URL
	var err error
	v := in.option("store")
	own := v.isSet()
	if own {
		in.ignore("REDIS_URL", v.origin+" replaces it")
		u, err = parseStoreURL(v.text)
	} else if v = in.variable("REDIS_URL"); v.isSet() {
		u, err = in.translateRedisURL(v.text)
	} else {
		in.checkNoStore()
		return s
	}
	if err != nil {
		in.fail("%s: %w", v.origin, err)
		return s
	}
	in.addCredentials(u, own)
	s.URL, s.TLS = u.String(), in.storeTLS(u)
	return s
}

// emptyStoreVariable returns the name of the variable that would locate the store, if that is given but
// blank. It has mostly been filled from another that was not set, and would turn shared limits off.
func (in *input) emptyStoreVariable() string {
	if in.hasFlag("store") {
		return ""
	}
	for _, name := range []string{"CELLGATE_STORE", "REDIS_URL"} {
		switch text, isGiven := in.env[name]; {
		case strings.TrimSpace(text) != "":
			return ""
		case isGiven:
			return name
		}
	}
	return ""
}

// checkNoStore fails if a variable shows that limits were meant to be shared.
func (in *input) checkNoStore() {
	const because = "there is no store: set REDIS_URL or --store"
	for _, name := range []string{
		"REDIS_TYPE", "REDIS_SOCKET_TYPE", "REDIS_AUTH", "REDIS_SENTINEL_AUTH",
		"REDIS_TLS_CLIENT_CERT", "REDIS_TLS_CLIENT_KEY", "REDIS_TLS_CACERT",
	} {
		in.forbid(because, in.variable(name))
	}
	for _, name := range []string{"REDIS_TLS", "REDIS_TLS_SKIP_HOSTNAME_VERIFICATION"} {
		if in.enabled(name) {
			in.forbid(because, in.variable(name))
		}
	}
}

// parseStoreURL checks as much as adding to the URL requires. Package limiter checks the rest.
func parseStoreURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err == nil {
		_, err = url.ParseQuery(u.RawQuery)
	}
	if err != nil || u.Opaque != "" || strings.Contains(text, "#") ||
		!slices.Contains([]string{"redis", "rediss", "unix"}, u.Scheme) {
		return nil, errors.New("want redis://[user:password@]host[:port][/db], rediss://... or unix:///path, " +
			"with special characters percent-encoded")
	}
	return u, nil
}

// translateRedisURL reads REDIS_URL as REDIS_TYPE and REDIS_SOCKET_TYPE say: a socket, a server,
// nodes of a cluster, or the name of a master and its Sentinels.
func (in *input) translateRedisURL(text string) (*url.URL, error) {
	kind := in.choice(in.variable("REDIS_TYPE").or("single"), "single", "cluster", "sentinel")
	network := "tcp"
	if !strings.Contains(text, ":") && strings.Contains(text, "/") {
		network = "unix"
	}
	network = in.choice(in.variable("REDIS_SOCKET_TYPE").or(network), "tcp", "tcp4", "tcp6", "unix")

	nodes, master := list(text), ""
	switch {
	case kind == "single" && strings.HasPrefix(text, "unix://"):
		return parseStoreURL(text)
	case kind == "single" && network == "unix":
		return socketURL(text)
	case kind == "single":
		nodes = []string{strings.TrimSpace(text)}
	case kind == "sentinel" && (len(nodes) < 2 || strings.Contains(nodes[0], "://")):
		return nil, errors.New("want the master's name and then the Sentinels: name,host:port,host:port")
	case kind == "sentinel":
		master, nodes = nodes[0], nodes[1:]
	case len(nodes) == 0:
		return nil, errors.New("want nodes of the cluster: host:port,host:port")
	}

	u, err := joinNodes(nodes)
	if err != nil || master == "" {
		return u, err
	}
	// Credentials in the address of a Sentinel are the Sentinel's, not the master's.
	query := u.Query()
	query.Set("master_set", master)
	setSentinelUser(query, u.User)
	u.User, u.RawQuery = nil, query.Encode()
	return u, nil
}

func socketURL(path string) (*url.URL, error) {
	if _, isAddress := splitAddress(path); isAddress || strings.Contains(path, "://") || path[0] == '@' {
		return nil, errors.New("want the path of a socket file, or REDIS_SOCKET_TYPE=tcp")
	}
	path, err := filepath.Abs(path)
	return &url.URL{Scheme: "unix", Path: filepath.ToSlash(path)}, err
}

// joinNodes returns the first node's URL, with the addresses of the others as parameters.
func joinNodes(nodes []string) (*url.URL, error) {
	first, err := parseNode(nodes[0])
	if err != nil {
		return nil, err
	}
	query := first.Query()
	for _, node := range nodes[1:] {
		u, err := parseNode(node)
		if err != nil {
			return nil, err
		}
		if u.User != nil && u.User.String() != first.User.String() || u.Scheme == "rediss" && first.Scheme != "rediss" {
			return nil, errors.New("all nodes must have the credentials and the scheme of the first")
		}
		query.Add("addr", u.Host)
	}
	first.RawQuery = query.Encode()
	return first, nil
}

// parseNode reads host:port or a URL, which may have the parameters username and password.
func parseNode(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "redis://" + text
	}
	u, err := parseStoreURL(text)
	switch {
	case err != nil:
		return nil, err
	case u.Hostname() == "":
		return nil, errors.New("want host:port; a socket needs REDIS_TYPE=single and REDIS_SOCKET_TYPE=unix")
	case strings.Contains(u.Host, ","):
		return nil, errors.New("several addresses need REDIS_TYPE=cluster or sentinel")
	}
	query := u.Query()
	u.User = mergeUsers(u.User, url.UserPassword(query.Get("username"), query.Get("password")))
	query.Del("username")
	query.Del("password")
	u.RawQuery = query.Encode()
	return u, nil
}

// addCredentials puts REDIS_AUTH and REDIS_SENTINEL_AUTH into the URL. They beat what REDIS_URL
// has, as in envoyproxy/ratelimit, but yield to a password in cellgate's own URL.
func (in *input) addCredentials(u *url.URL, own bool) {
	merge := func(name string, present *url.Userinfo) *url.Userinfo {
		if own && password(present) != "" {
			in.ignore(name, "the store's URL has a password for that")
			return present
		}
		user, secret, hasUser := strings.Cut(in.variable(name).text, ":")
		if !hasUser {
			user, secret = "", user
		}
		return mergeUsers(url.UserPassword(user, secret), present)
	}
	u.User = merge("REDIS_AUTH", u.User)

	query := u.Query()
	if !query.Has("master_set") {
		in.ignore("REDIS_SENTINEL_AUTH", "the store has no Sentinels")
		return
	}
	present := url.UserPassword(query.Get("sentinel_username"), query.Get("sentinel_password"))
	setSentinelUser(query, merge("REDIS_SENTINEL_AUTH", present))
	u.RawQuery = query.Encode()
}

// mergeUsers fills in from second what first lacks. Either, and the result, may be nil.
func mergeUsers(first, second *url.Userinfo) *url.Userinfo {
	name, secret := cmp.Or(first.Username(), second.Username()), cmp.Or(password(first), password(second))
	if name+secret == "" {
		return nil
	}
	return url.UserPassword(name, secret)
}

func password(user *url.Userinfo) string {
	secret, _ := user.Password()
	return secret
}

func setSentinelUser(query url.Values, user *url.Userinfo) {
	if name := user.Username(); name != "" {
		query.Set("sentinel_username", name)
	}
	if secret := password(user); secret != "" {
		query.Set("sentinel_password", secret)
	}
}
