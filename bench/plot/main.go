package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
)

func main() {
	out := flag.String("out", "", "file for the picture (default: docs/algorithms.svg, or docs/latency.svg with -latency)")
	points := flag.String("latency", "", "draw the points in this file, as bench/compare latency -points writes them")
	flag.Parse()
	if err := run(*out, *points, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "plot:", err)
		os.Exit(1)
	}
}

func run(out, points string, arguments []string) error {
	if len(arguments) > 0 {
		return fmt.Errorf("unexpected argument %q", arguments[0])
	}
	drawing, usualOut := draw, "docs/algorithms.svg"
	if points != "" {
		text, err := os.ReadFile(points)
		if err != nil {
			return err
		}
		drawing, usualOut = func() (string, error) { return drawLatency(string(text)) }, "docs/latency.svg"
	}
	picture, err := drawing()
	if err != nil {
		return err
	}
	return os.WriteFile(cmp.Or(out, usualOut), []byte(picture), 0o644)
}
