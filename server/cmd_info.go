package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/stats"
)

// timeOfStore answers TIME in seconds and microseconds, by the clock that decides on limits.
func timeOfStore(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	now := l.server.clock.Now()
	w.Array(2)
	w.BulkString(fmt.Sprint(now / clock.NanosPerSecond))
	w.BulkString(fmt.Sprint(now % clock.NanosPerSecond / 1000))
}

func configResetStat(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	l.resetStatistics()
	w.OK()
}

// An infoSection writes one section of INFO.
type infoSection struct {
	title string
	extra bool // left out of INFO unless the client asks for it
	write func(s *Server, t *stats.Totals, b *strings.Builder)
}

var infoSections = []infoSection{
	{"Server", false, infoServer},
	{"Clients", false, infoClients},
	{"Memory", false, infoMemory},
	{"Persistence", false, infoPersistence},
	{"Stats", false, infoStats},
	{"Replication", false, infoReplication},
	{"CPU", false, infoCPU},
	{"Modules", false, infoModules},
	{"Commandstats", true, infoCommandStats},
	{"Errorstats", false, infoErrorStats},
	{"Latencystats", true, infoLatencyStats},
	{"Cluster", false, infoCluster},
	{"Keyspace", false, infoKeyspace},
}

// wantedIn reports whether the words of INFO [section...] select the section, by its title or as one of a group.
func (i *infoSection) wantedIn(words [][]byte) bool {
	if len(words) == 0 {
		return !i.extra
	}
	return slices.ContainsFunc(words, func(word []byte) bool {
		return argv.Is(word, i.title) || argv.Is(word, "all") || argv.Is(word, "everything") || argv.Is(word, "default") && !i.extra
	})
}

func info(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	t := l.collect()
	var b strings.Builder
	for _, section := range infoSections {
		if !section.wantedIn(args[1:]) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		fmt.Fprintf(&b, "# %s\r\n", section.title)
		section.write(l.server, t, &b)
	}
	w.Verbatim("txt", b.String())
}

func latencyHistogram(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	l.publishUpToHere()
	l.server.stats.LatencyHistogram(args, w)
}
