package protocol_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestDifferentialStrings sends seeded random commands on strings, counters and expiries to each
// server. Against Redis 8.8 or later they include INCREX and SET's IFEQ and IFNE, and the keyspace
// notifications and the numbers of hits and misses are compared too.
func TestDifferentialStrings(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	d := startDuel(t, []string{"--shards", "3"}, []string{"--notify-keyspace-events", "EAn"})
	isValkey := strings.Contains(fmt.Sprint(d.redis.ask(t, 2, "INFO", "server")), "valkey")
	isRecent := !isValkey && d.redis.ask(t, 2, "COMMAND", "INFO", "INCREX").([]any)[0] != nil
	for seed := range uint64(testenv.Size(40, 1000)) {
		g := stringGrammar{grammar{rand.New(rand.NewPCG(seed, 0))}, isRecent, isValkey}
		s := sequence{steps: g.steps(randomSteps), pipelined: true, resp3: seed%2 == 1}
		if differences, _ := d.fight(s); len(differences) > 0 {
			t.Fatalf("seed %d\n%s\n%s", seed, strings.Join(differences, "\n"), d.shrink(t, s))
		}
		d.clean(t)
		if isRecent && seed%4 == 0 {
			if redis, cell := sideEffects(t, d.redis, s), sideEffects(t, d.cell, s); redis != cell {
				t.Errorf("seed %d: %s", seed, firstDifferentLine(redis, cell))
			}
			d.clean(t)
		}
	}
}

var lookupFields = regexp.MustCompile(`keyspace_(hits|misses):\d+`)

// sideEffects performs a sequence, and returns a line for each step with the hits and misses so far
// and the events that it has caused.
func sideEffects(t *testing.T, server rival, s sequence) string {
	p := &session{rival: server, conns: map[string]*sessionConn{}}
	do := func(line string) harness.Reply {
		o := p.take(sequence{}, mustParseSteps(line))[0]
		if o.err != nil {
			t.Fatal(server.name, line, o.err)
		}
		return o.replies[0]
	}
	do("e: PSUBSCRIBE *")
	var lines strings.Builder
	for _, step := range s.steps {
		if strings.Contains(step.line, " IF") { // Redis counts the comparison as one more hit
			continue
		}
		do(step.line)
		fmt.Fprint(&lines, step.line, lookupFields.FindAllString(do("a: INFO stats").Text, -1))
		do("a: PUBLISH end end")
		for message := do("e:"); message.Elements[2].Text != "end"; message = do("e:") {
			fmt.Fprint(&lines, " ", message.Elements[2].Text, " ", message.Elements[3].Text)
		}
		lines.WriteString("\n")
	}
	for _, c := range p.conns {
		c.Close()
	}
	return lines.String()
}

func firstDifferentLine(redis, cell string) string {
	own := strings.Split(cell, "\n")
	for i, line := range strings.Split(redis, "\n") {
		if line != own[i] {
			return fmt.Sprintf("\n\tredis      %s\n\tcellserver %s", line, own[i])
		}
	}
	return ""
}

// A stringGrammar generates commands on plain strings. No value is a TAT in the future, for which
// the rules differ, and no expiry is near, so the replies do not depend on when they are given.
type stringGrammar struct {
	grammar
	isRecent bool // the other server is Redis 8.8 or later
	isValkey bool
}

func (g stringGrammar) steps(n int) (steps []step) {
	for range n {
		steps = append(steps, mustParseSteps("a: "+g.command())...)
	}
	return steps
}

func (g stringGrammar) command() string {
	key := g.key()
	switch g.IntN(20) {
	case 0, 1, 2:
		return "SET " + key + " " + g.value() + g.setOptions()
	case 3:
		return g.pick("SETNX ", "GETSET ") + key + " " + g.value()
	case 4:
		return g.pick("MSET ", "MSETNX ") + key + " " + g.value() + " " + g.key() + " " + g.value()
	case 5:
		return g.pick("SETEX ", "PSETEX ") + key + " " + g.pick("90000000", "90000000", "0", "-1", "x") + " " + g.value() +
			g.pick("", "", "", " x")
	case 6, 7:
		return g.pick("INCR ", "DECR ") + key
	case 8:
		return g.pick("INCRBY ", "DECRBY ") + key + " " + g.integer()
	case 9, 10:
		return "INCRBYFLOAT " + key + " " + g.float()
	case 11:
		return g.pick("APPEND "+key+" "+g.pick(`""`, "x", ".5", "e1"), "SETRANGE "+key+" "+g.pick("0", "2", "30", "-1", "x")+" "+g.pick(`""`, "x", "."))
	case 12:
		return g.expire(key)
	case 13:
		expiry := g.expiry("PERSIST")
		if g.isValkey { // it refuses an invalid time even for a missing key, where Redis answers nil
			expiry = g.pick("", " PERSIST", " EX 90000", " PXAT 4102444800123")
		}
		return g.pick("GETEX "+key+expiry, "PERSIST "+key, "GETDEL "+key, "DEL "+key+" "+g.key())
	case 14:
		return g.pick("RENAME ", "RENAMENX ", "COPY ") + key + " " + g.key()
	case 15, 16, 17:
		if g.isRecent {
			return "INCREX " + key + g.increxOptions()
		}
	case 18:
		return g.pick("TTL "+key, "PTTL "+key, "STRLEN "+key, "TYPE "+key, "EXISTS "+key+" "+g.key(), "TOUCH "+key, "KEYS *",
			fmt.Sprint("GETRANGE ", key, " ", g.IntN(10)-5, " ", g.IntN(10)), "COPY "+key+" "+g.key()+" REPLACE", "MOVE "+key+" 1")
	}
	return g.pick("GET "+key, "MGET k1 k2 k3 k4")
}

func (g stringGrammar) key() string { return g.pick("k1", "k2", "k3", "k4") }

func (g stringGrammar) value() string {
	return g.pick(g.integer(), g.integer(), g.float(), g.pick(`""`, "text", `"\x00\xff"`, "{x*300}", "1500000000000000000"))
}

// integer is mostly small. The largest int64 is a TAT, so a key reaches it only by counting.
func (g stringGrammar) integer() string {
	if g.oneIn(5) {
		return g.pick("-9223372036854775808", "-9223372036854775807", "9223372036854775808", "01", "+1", "-0", `" 1"`, "x")
	}
	return fmt.Sprint(g.IntN(21) - 8)
}

func (g stringGrammar) float() string {
	switch g.IntN(6) {
	case 0:
		return g.pick("inf", "-Infinity", "nan", "1e4932", "-1e4932", "1.2e4932", "1e-4940", "2e-4951", "1e-4951", "0e99999999999", "1e99999999999",
			"0x1.8p3", "0X10", "0x", "0x.p1", ".", ".5", "5.", "1e", "1e+2", "+1", "--1", "1_0", `"1 "`, `"1\x00"`, "1.2.3", "-0", "5e-18", "-4e-18")
	case 1:
		return fmt.Sprintf("%d.%de%d", g.IntN(20)-10, g.Uint64(), g.IntN(50)-25)
	}
	return fmt.Sprintf("%.*f", 1+g.IntN(3), g.Float64()*20-8)
}

// expiry returns an option of SET, GETEX or INCREX, or none. own is the word that needs no number.
func (g stringGrammar) expiry(own string) string {
	if g.isRecent && g.oneIn(10) { // before, SET would create a key that has expired
		return g.pick(" EXAT 1", " PXAT 1000")
	}
	return g.pick("", "", "", " "+own, " EX 90000", " px 80000000", " EXAT 4102444800", " PXAT 4102444800123",
		g.pick(" EX 0", " PX -1", " EX x", " EXAT 9223372036854776", " PX"))
}

func (g stringGrammar) setOptions() string {
	condition := g.pick("", "", " NX", " XX")
	if g.isRecent && g.oneIn(4) {
		condition = g.pick(" IFEQ ", " IFNE ") + g.pick("0", "1", "text", `""`)
	}
	return condition + g.pick("", "", " GET") + g.expiry("KEEPTTL") + g.pick("", "", "", "", g.expiry("PERSIST"))
}

// expire compares only with absolute times: how two relative ones compare depends on the clock.
func (g stringGrammar) expire(key string) string {
	if g.oneIn(3) {
		return g.pick("EXPIRE ", "PEXPIRE ") + key + g.pick(" 70000000", " 70000000", " 0", " -5", " x") + g.pick("", " NX", " XX")
	}
	return g.pick("EXPIREAT "+key+" 4102444800", "PEXPIREAT "+key+" 4102444800123", "PEXPIREAT "+key+" 5") +
		g.pick("", " NX", " XX", " GT", " LT", " XX GT", " XX LT", " NX GT")
}

func (g stringGrammar) increxOptions() string {
	number, by := g.integer, " BYINT "
	if g.oneIn(3) {
		number, by = g.float, " BYFLOAT "
	}
	options := []string{g.pick("", by+number(), by+number()), g.pick("", "", " LBOUND "+number()), g.pick("", " UBOUND "+number()),
		g.pick("", " SATURATE"), g.expiry("PERSIST")}
	if g.oneIn(4) {
		options = append(options, g.pick(" ENX", " ENX", " ENX", " ENX", " SATURATE", " BYINT 1", " LBOUND", " PERSIST", " x"))
	}
	g.Shuffle(len(options), func(i, j int) { options[i], options[j] = options[j], options[i] })
	return strings.Join(options, "")
}
