package redischeck

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

const (
	// batchKeys is the COUNT of a SCAN, and so the length of a pipeline: short enough not to hold up
	// Redis's other clients.
	batchKeys = 500
	// maxEmptyBatches ends the sample of a table in which SCAN finds hardly anything.
	maxEmptyBatches = 10_000
	// maxExampleBytes is how much of a key's name is shown.
	maxExampleBytes = 40
)

var (
	longString = fmt.Sprintf("with a string over %d bytes", keyspace.MaxDataBytes)
	longName   = fmt.Sprintf("with a name over %d bytes", keyspace.MaxKeyBytes)
)

// keyStats counts keys. Its maps hold those that cellserver cannot keep, by a phrase that says why.
type keyStats struct {
	read, unread int64
	databases    []int
	unsupported  map[string]int64
	examples     map[string]string
}

func newKeyStats() keyStats {
	return keyStats{unsupported: map[string]int64{}, examples: map[string]string{}}
}

// add samples each database of a master that has keys.
func (s *keyStats) add(n *node, r *Report) {
	databases := n.numbered("db")
	var beyond []string
	last := config.MaxDatabases - 1
	if n.inCluster() {
		last = 0
	}
	for _, db := range slices.Sorted(maps.Keys(databases)) {
		s.databases = append(s.databases, db)
		keys := number(databases[db]["keys"])
		if db > last {
			beyond = append(beyond, strconv.Itoa(db))
			s.unread += keys
			continue
		}
		sample := newKeyStats()
		complete, err := sample.scan(n, db)
		if err != nil {
			r.add(unseen, "some or all of the keys (%v)", err)
		}
		if !complete {
			s.unread += max(keys-sample.read, 0)
			doubtful := sample.addInfo(n.info, db)
			if err == nil && doubtful && len(sample.unsupported) == 0 {
				r.add(unseen, "all of database %d, where INFO shows keys that are not limits; add --sample all", db)
			} else if err == nil && len(sample.unsupported) == 0 {
				r.add(note, "a sample can miss a rare key; --sample all reads every key")
			}
		}
		s.read += sample.read
		for why, keys := range sample.unsupported {
			s.unsupported[why] += keys
		}
		maps.Copy(s.examples, sample.examples)
	}
	selects := number(resp.InfoPairs(n.Fields["cmdstat_select"])["calls"]) // a limiter's keys may all have expired
	switch {
	case len(beyond) > 0 && n.inCluster():
		r.add(obstacle, "keys in database %s, whereas cellserver gives cluster clients only database 0; "+
			"the others need plain clients, and one server or a cluster's standalone-port", list(beyond))
	case len(beyond) > 0:
		r.add(obstacle, "keys in database %s, whereas cellserver's last database is %d", list(beyond), last)
	case !n.inCluster() && (selects > 0 || slices.ContainsFunc(s.databases, func(db int) bool { return db > 0 })):
		r.add(advice, "databases other than 0 need one server, or the standalone-port of a cluster with one master")
	}
}

// scan reads one database until the sample is full, and reports whether that was all of it.
func (s *keyStats) scan(server *node, db int) (complete bool, err error) {
	n, err := server.options.connect(server.address, db)
	if err != nil {
		return false, err
	}
	defer n.client.Close()
	var cursor uint64
	for empty := 0; empty < maxEmptyBatches; {
		batch, err := ask(n, (*rueidis.RedisMessage).AsScanEntry, "SCAN", fmt.Sprint(cursor), "COUNT", fmt.Sprint(batchKeys))
		if err != nil {
			return false, err
		}
		keys := batch.Elements[:min(int64(len(batch.Elements)), n.options.SampleKeys-s.read)]
		if err := s.inspect(n, keys); err != nil || len(keys) < len(batch.Elements) {
			return false, err
		}
		if cursor = batch.Cursor; cursor == 0 {
			return true, nil
		}
		if len(keys) == 0 {
			empty++
		}
	}
	return false, fmt.Errorf("SCAN returned nothing %d times", maxEmptyBatches)
}

// inspect reads the types and lengths of keys, but no values.
func (s *keyStats) inspect(n *node, keys []string) error {
	var askType, askLength [][]string
	for _, key := range keys {
		askType = append(askType, []string{"TYPE", key})
	}
	types, err := n.pipeline(askType)
	if err != nil {
		return err
	}
	for i, key := range keys {
		switch kind, err := types[i].ToString(); {
		case err != nil:
			return err
		case kind == "none": // it has expired since the SCAN
		case kind != "string":
			s.found("of type "+kind, key)
		case len(key) > keyspace.MaxKeyBytes:
			s.found(longName, key)
		default:
			askLength = append(askLength, []string{"STRLEN", key})
		}
	}
	lengths, err := n.pipeline(askLength)
	if err != nil {
		return err
	}
	for i := range lengths {
		if length, err := lengths[i].AsInt64(); err != nil {
			return err
		} else if length > keyspace.MaxDataBytes {
			s.found(longString, askLength[i][1])
		}
	}
	s.read += int64(len(keys))
	return nil
}

func (s *keyStats) found(why, key string) {
	s.unsupported[why]++
	if len(key) > maxExampleBytes {
		key = key[:maxExampleBytes] + "..."
	}
	s.examples[why] = key
}

// addInfo adds what INFO knows of a database that was not read to its end. It reports whether INFO
// also shows keys of which it cannot say that cellserver would keep them.
func (s *keyStats) addInfo(in info, db int) (doubtful bool) {
	totals := resp.InfoPairs(in.Fields[fmt.Sprint("db", db)])
	if !in.Sections["keysizes"] { // before Redis 8, and in Valkey
		return number(totals["expires"]) < number(totals["keys"]) // every limit expires
	}
	histogram := func(name string) map[string]string {
		return resp.InfoPairs(in.Fields[fmt.Sprintf("db%d_distrib_%s", db, name)])
	}
	counted := map[string]int64{}
	for kind, name := range map[string]string{"hash": "hashes", "list": "lists", "set": "sets", "zset": "zsets"} {
		for _, keys := range histogram(name + "_items") {
			counted["of type "+kind] += number(keys)
		}
	}
	var short int64
	for bin, keys := range histogram("strings_sizes") {
		if least := binBytes(bin); least > keyspace.MaxDataBytes {
			counted[longString] += number(keys)
		} else if 2*least <= keyspace.MaxDataBytes {
			short += number(keys)
		}
	}
	for why, keys := range counted {
		s.unsupported[why] = max(s.unsupported[why], keys)
	}
	return short < number(totals["keys"]) // streams and modules' types have no histogram
}

// binBytes reads the label of a bin, such as 16K, which counts sizes from that to just under double.
func binBytes(label string) int64 {
	for i, unit := range []string{"K", "M", "G"} {
		if digits, ok := strings.CutSuffix(label, unit); ok {
			return number(digits) << (10 * (i + 1))
		}
	}
	return number(label)
}

func (s *keyStats) conclude(r *Report) {
	var kinds []string
	for _, why := range slices.Sorted(maps.Keys(s.unsupported)) {
		text := fmt.Sprint(s.unsupported[why], " ", why)
		if key, ok := s.examples[why]; ok {
			text += fmt.Sprintf(" (%q)", key)
		}
		kinds = append(kinds, text)
	}
	if len(kinds) > 0 {
		r.add(otherUse, "keys that cellserver cannot keep: %s", list(kinds))
	}
}

func (s *keyStats) summary() string {
	var names []string
	for _, db := range slices.Compact(slices.Sorted(slices.Values(s.databases))) {
		names = append(names, strconv.Itoa(db))
	}
	if len(names) == 0 {
		return "found no keys"
	}
	where := "database "
	if len(names) > 1 {
		where = "databases "
	}
	return fmt.Sprintf("read %d of %s, in %s", s.read, count(s.read+s.unread, "key"), where+list(names))
}
