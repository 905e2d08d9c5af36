package usage

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/cellgate/settings"
)

// timeout is for each connection and command. A person waits, not a proxy, so it is not the store's.
const timeout = 10 * time.Second

// A Store is a connection to a server, a cluster or the master that Sentinels name.
type Store struct {
	client rueidis.Client
}

// Open connects to the store. Its errors quote no password.
func Open(config settings.Store) (*Store, error) {
	u, err := url.Parse(config.URL)
	option, optionErr := rueidis.ParseURL(config.URL)
	if err != nil || optionErr != nil || u.Scheme != "unix" && u.Hostname() == "" {
		return nil, errors.New("the store's URL must be like redis://[user:password@]host[:port][/db]")
	}
	network, query := "tcp", u.Query()
	if u.Scheme == "unix" {
		network = "unix"
	}
	if option.Sentinel.MasterSet != "" {
		option.Sentinel.Username, option.Sentinel.Password = query.Get("sentinel_username"), query.Get("sentinel_password")
		for i, address := range append([]string{u.Host}, query["addr"]...) {
			seed := url.URL{Host: address}
			option.InitAddress[i] = net.JoinHostPort(seed.Hostname(), cmp.Or(seed.Port(), "26379"))
		}
	}
	option.DisableCache, option.DisableRetry, option.ClientSetInfo = true, true, rueidis.DisableClientSetInfo
	option.Dialer.Timeout, option.Sentinel.Dialer.Timeout = timeout, timeout
	option.DialCtxFn = func(ctx context.Context, address string, dialer *net.Dialer, _ *tls.Config) (net.Conn, error) {
		if config.TLS == nil {
			return dialer.DialContext(ctx, network, address)
		}
		secure := tls.Dialer{NetDialer: dialer, Config: config.TLS.Clone()}
		conn, err := secure.DialContext(ctx, network, address)
		// Nodes are mostly announced by their IP address, while certificates have the URL's name.
		if _, notIP := netip.ParseAddrPort(address); err != nil && notIP == nil {
			secure.Config.ServerName = u.Hostname()
			return secure.DialContext(ctx, network, address)
		}
		return conn, err
	}
	client, err := rueidis.NewClient(option)
	if err != nil {
		return nil, fmt.Errorf("cannot use the store: %w", err)
	}
	return &Store{client}, nil
}

// Close ends the connections.
func (s *Store) Close() { s.client.Close() }

// do runs a command whose first argument is its key.
func (s *Store) do(command, key string, args ...string) (rueidis.RedisMessage, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	reply, err := s.client.Do(ctx, s.client.B().Arbitrary(command).Keys(key).Args(args...).Build()).ToMessage()
	if err != nil {
		err = fmt.Errorf("%s: %w", command, err)
	}
	return reply, err
}

// fields are those of a map in a reply. One that is absent or nil reads as 0 or "".
type fields map[string]rueidis.RedisMessage

func (f fields) number(name string) int64 {
	value := f[name]
	n, _ := value.ToInt64()
	return n
}

func (f fields) text(name string) string {
	if value := f[name]; value.IsString() {
		text, _ := value.ToString()
		return text
	}
	return ""
}

// list returns the maps in a field that is an array.
func (f fields) list(name string) (maps []fields) {
	if value := f[name]; value.IsArray() {
		elements, _ := value.ToArray()
		for _, element := range elements {
			m, _ := element.AsMap()
			maps = append(maps, m)
		}
	}
	return maps
}
