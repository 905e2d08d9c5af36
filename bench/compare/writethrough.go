package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// writeBehind is a second cellserver, which replies before it writes its AOF.
const writeBehind = "write-behind"

var writeThroughBars = []bar{{writeBehind, load{depth: 16, clients: 50}, 1.10}}

// measureWriteThrough measures what it costs under everysec to write the AOF before replies.
func measureWriteThrough(ctx context.Context, b bench) (string, error) {
	if b.cellserver != "" {
		return "", errors.New("-cellserver: this mode builds its own binaries")
	}
	var all []contender
	for _, name := range []string{cellserver, writeBehind} {
		binary := filepath.Join(b.folder, name+".bin")
		if err := buildWithWriteThrough(ctx, binary, name == cellserver); err != nil {
			return "", err
		}
		c := contenders(b.plan, binary, "")[0].withPolicy(everySecond)
		c.name = name
		all = append(all, c)
	}
	return b.report(ctx, all, writeThroughBars)
}

// buildWithWriteThrough builds cellserver with this value of the constant writeThroughByDefault.
func buildWithWriteThrough(ctx context.Context, binary string, on bool) error {
	const module = "github.com/cellserver/cellserver"
	dir, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", module+"/server").Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	path := filepath.Join(strings.TrimSpace(string(dir)), "journal.go")
	source, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	constant := regexp.MustCompile(`(const writeThroughByDefault =) \w+`)
	if !constant.Match(source) {
		return fmt.Errorf("%s does not declare writeThroughByDefault", path)
	}
	source = constant.ReplaceAll(source, fmt.Appendf(nil, "$1 %t", on))
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{path: binary + ".go"}})
	if err := errors.Join(err, os.WriteFile(binary+".go", source, 0o644), os.WriteFile(binary+".json", overlay, 0o644)); err != nil {
		return err
	}
	build := exec.CommandContext(ctx, "go", "build", "-overlay", binary+".json", "-o", binary, module+"/cmd/cellserver")
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build ./cmd/cellserver: %w\n%s", err, output)
	}
	return nil
}
