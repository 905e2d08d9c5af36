package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"slices"
)

// makeCalls makes the calls that the lines of standard input ask for: see ../README.md.
func makeCalls(ctx context.Context, name string) error {
	client, err := connect(ctx, name)
	if err != nil {
		return err
	}
	ways := map[string]func(context.Context, []string, int) ([][]int64, error){
		"single": one(client.throttle), "pipeline": client.pipeline, "transaction": client.transaction,
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var way, key string
		var maxBurst, calls int
		if _, err := fmt.Sscan(lines.Text(), &way, &key, &maxBurst, &calls); err != nil {
			return err
		}
		if replies, err := ways[way](ctx, slices.Repeat([]string{key}, calls), maxBurst); err != nil {
			fmt.Println(0, err)
		} else {
			fmt.Println(len(slices.DeleteFunc(replies, func(reply []int64) bool { return reply[0] != 0 })))
		}
	}
	return lines.Err()
}
