package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/respclient"
)

// noScan is the row of measureScans in which nobody scans.
const noScan = "nobody scans"

// scanOptions are the rows of measureScans. USED 0 looks up and lists every identity, which is the most
// that a scan can do.
var scanOptions = []string{noScan, "PLAN pro", "USED 0", "USED 0 COUNT 10000"}

// measureScans reports how long other calls take while one client repeats CL.SCAN without a pause.
func (b bench) measureScans(ctx context.Context, s *server) (string, error) {
	if err := s.callOnFill(min(b.keys, 10_000)); err != nil {
		return "", err
	}
	samples, seconds := make([][]latencies, len(scanOptions)), make([][]float64, len(scanOptions))
	for round := range b.rounds {
		fmt.Fprintf(b.progress, "scans, round %d of %d\n", round+1, b.rounds)
		for i := range scanOptions {
			row := (round + i) % len(scanOptions)
			measured, err := b.callWhile(ctx, s, bystanders, b.rate, func() error {
				if scanOptions[row] == noScan {
					seconds[row] = append(seconds[row], 0)
					return sleep(ctx, b.length())
				}
				each, err := scanFor(ctx, s, strings.Fields(scanOptions[row]), b.length())
				seconds[row] = append(seconds[row], each.Seconds())
				return err
			})
			if err != nil {
				return "", fmt.Errorf("%s: %w", scanOptions[row], err)
			}
			samples[row] = append(samples[row], measured)
		}
	}
	text := fmt.Sprintf("\n## Other calls during CL.SCAN, %d a second; median [range] of %d rounds\n\n", b.rate, b.rounds) +
		"| options | p50, ms | p99, ms | p99.9, ms | a whole scan, s |\n| --- | ---: | ---: | ---: | ---: |\n"
	for row, options := range scanOptions {
		text += "| " + options + " |"
		for _, metric := range latencyMetrics[:3] {
			text += fmt.Sprintf(" %v |", spreadOver(samples[row], func(l latencies) float64 { return metric(l) / 1000 }))
		}
		text += fmt.Sprintf(" %v |\n", spreadOver(seconds[row], func(s float64) float64 { return s }))
	}
	return text + "\nThe target for p99 is 2 ms.\n", nil
}

// scanFor repeats whole scans for at least that long, and returns how long each took.
func scanFor(ctx context.Context, s *server, options []string, length time.Duration) (each time.Duration, err error) {
	c, err := dial(ctx, s.port)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	began, scans := time.Now(), 0
	for cursor := "0"; cursor != "0" || time.Since(began) < length; {
		if cursor, err = c.scanStep(cursor, options); err != nil {
			return 0, err
		}
		if cursor == "0" {
			scans++
		}
	}
	return time.Since(began) / time.Duration(max(scans, 1)), nil
}

// scanStep makes one call of CL.SCAN. It skips the identities, since it shares a core with the calls
// that are measured.
func (c *conn) scanStep(cursor string, options []string) (next string, err error) {
	if err := c.SetDeadline(time.Now().Add(replyLimit)); err != nil {
		return "", err
	}
	if _, err := c.Write(respclient.Append(nil, append([]string{"CL.SCAN", cursor}, options...)...)); err != nil {
		return "", err
	}
	if head, err := c.In.ReadString('\n'); head != "*2\r\n" {
		return "", fmt.Errorf("CL.SCAN answers %q: %v", head, err)
	}
	reply, err := respclient.Read(c.In)
	if err != nil {
		return "", err
	}
	return reply.Text, respclient.Skip(c.In)
}
