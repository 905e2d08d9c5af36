package server

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/version"
	"github.com/cellserver/cellserver/resp"
)

// lolwut answers LOLWUT [VERSION version] with a drawing, which is the same for all versions.
func lolwut(_ *loop, _ *session, args [][]byte, w *resp.Writer) {
	if len(args) > 2 && argv.Is(args[1], "VERSION") {
		if _, ok := resp.ParseRedisInt(args[2]); !ok {
			w.Error(argv.ErrNotInteger.Error())
			return
		}
	}
	w.Verbatim("txt", drawBucket(rand.IntN)+fmt.Sprintf("cellserver ver. %s, as Redis ver. %s\n", version.Number, serverid.RedisVersion))
}

// drawBucket draws a bucket's level over time: the bucket gains a token with every column, calls take some at random, and a
// call that finds too few is refused, drawn as an x.
func drawBucket(intN func(n int) int) string {
	const columns, burst = 64, 8
	var levels, refused [columns]int
	level := burst
	for column := range columns {
		level = min(level+1, burst)
		switch wanted := intN(4); {
		case wanted > level:
			refused[column] = 1
		default:
			level -= wanted
		}
		levels[column] = level
	}
	var b strings.Builder
	for height := burst; height > 0; height-- {
		for _, level := range levels {
			if level >= height {
				b.WriteString("█")
			} else {
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
	for _, r := range refused {
		b.WriteByte("_x"[r])
	}
	return b.String() + "\n\n"
}
