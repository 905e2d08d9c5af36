package usage

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/internal/storeconn"
)

// timeout is for each command. A person waits, not a proxy, so it is not the store's.
const timeout = 10 * time.Second

// A Store is a connection to a server, a cluster or the master that Sentinels name.
type Store struct {
	client rueidis.Client
}

// Open connects to the store. Its errors quote no password.
func Open(config settings.Store) (*Store, error) {
	client, err := storeconn.Open(config.URL, "", config.TLS)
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
