package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"
)

const replayCPUColumn, replayWallColumn, replayPeakColumn = "CPU, s", "elapsed, s", "peak memory, MB"

// replay measures cellserver replay beside the pipeline with which people count callers today.
func (b *bench) replay(ctx context.Context) error {
	const pipeline, short, long = "awk, sort and uniq", "one rule, a tenth of the lines", "one rule"
	for name, lines := range map[string]int{"short.log": b.keys, "long.log": 10 * b.keys} {
		if err := writeAccessLog(filepath.Join(b.folder, name), lines, b.keys); err != nil {
			return err
		}
	}
	t := &table{
		title:   fmt.Sprintf("A combined log of %d lines from %d callers", 10*b.keys, b.keys),
		columns: []string{replayCPUColumn, replayWallColumn, replayPeakColumn}, compared: 3,
	}
	t.add(long, b.timeProgram(b.cellserver, "replay", "--rule", "100/1m burst 20", "long.log"), pipeline, short)
	t.add(short, b.timeProgram(b.cellserver, "replay", "--rule", "100/1m burst 20", "short.log"))
	t.add("a daily budget", b.timeProgram(b.cellserver, "replay", "--rule", "5000/day", "long.log"), pipeline)
	t.add("suggestions", b.timeProgram(b.cellserver, "replay", "long.log"))
	t.add(pipeline, b.timeProgram("sh", "-c", `export LC_ALL=C TMPDIR=.; awk '{print $1}' long.log | sort | uniq -c`))
	return b.compare(ctx, t, b.rounds)
}

// timeProgram returns a turn that runs a program to its end. The CPU time includes its children's.
func (b *bench) timeProgram(argv ...string) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		command, start := pinned(b.serverCores, b.folder, argv...), time.Now()
		command.Stderr = b.progress
		if err := cmp.Or(command.Run(), ctx.Err()); err != nil {
			return nil, fmt.Errorf("%s: %w", argv[0], err)
		}
		state := command.ProcessState
		return figures{
			replayCPUColumn:  (state.UserTime() + state.SystemTime()).Seconds(),
			replayWallColumn: time.Since(start).Seconds(),
			replayPeakColumn: float64(peakBytes(state)) / 1e6,
		}, nil
	}
}

// writeAccessLog writes 120 lines for each second, of which a tenth come up to 3 s late. Each caller comes
// once, and the further lines draw from all callers alike, which is the worst case for the caches.
func writeAccessLog(path string, lines, callers int) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	out, random := bufio.NewWriterSize(file, 1<<20), rand.New(rand.NewPCG(1, 2))
	for i := range lines {
		caller, second := i, int64(1772582400+i/120)
		if i >= callers {
			caller = random.IntN(callers)
		}
		if random.IntN(10) == 0 {
			second -= 1 + random.Int64N(3)
		}
		ip := uint32(caller) * 2654435761 // an odd factor keeps the addresses distinct
		fmt.Fprintf(out, `%d.%d.%d.%d - - [%s] "GET /api/items/%d HTTP/1.1" 200 512 "-" "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0"`+"\n",
			byte(ip>>24), byte(ip>>16), byte(ip>>8), byte(ip), time.Unix(second, 0).UTC().Format("02/Jan/2006:15:04:05 -0700"), i%1000)
	}
	return errors.Join(out.Flush(), file.Close())
}
