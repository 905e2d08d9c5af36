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

const module = "github.com/cellserver/cellserver"

// withWriteThrough returns the file that declares the constant writeThroughByDefault, with this value.
func withWriteThrough(ctx context.Context, on bool) (path string, source []byte, err error) {
	dir, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", module+"/server/internal/storage").Output()
	if err != nil {
		return "", nil, fmt.Errorf("go list: %w", err)
	}
	path = filepath.Join(strings.TrimSpace(string(dir)), "aof.go")
	source, err = os.ReadFile(path)
	if err != nil {
		return "", nil, err
	}
	constant := regexp.MustCompile(`(const writeThroughByDefault =) \w+`)
	if !constant.Match(source) {
		return "", nil, fmt.Errorf("%s does not declare writeThroughByDefault", path)
	}
	return path, constant.ReplaceAll(source, fmt.Appendf(nil, "$1 %t", on)), nil
}

// buildWithWriteThrough builds cellserver with this value of the constant.
func buildWithWriteThrough(ctx context.Context, binary string, on bool) error {
	path, source, err := withWriteThrough(ctx, on)
	if err != nil {
		return err
	}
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
