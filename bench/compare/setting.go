package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// writeSetting begins the report with the circumstances of the run. Those that it can't find out read
// "unknown": a missing kernel version is no reason to lose the figures.
func (b *bench) writeSetting(arguments []string) {
	fmt.Fprintf(b.report, "# go run ./bench/compare %s\n\n", strings.Join(arguments, " "))
	fact := func(name, format string, values ...any) {
		fmt.Fprintf(b.report, "- %s: %s\n", name, fmt.Sprintf(format, values...))
	}
	fact("date", "%s", time.Now().UTC().Format(time.RFC3339))
	fact("CPU", "%s, %d cores", fieldOf(readFile("/proc/cpuinfo"), "model name"), runtime.NumCPU())
	fact("kernel", "%s", readFile("/proc/sys/kernel/osrelease"))
	fact("load average at start", "%s", readFile("/proc/loadavg"))
	fact("pinned", "servers to core %s, clients to core %s", b.serverCores, b.clientCores)
	fact("disk", "%s, %s", b.dir, firstLine("findmnt", "-n", "-o", "FSTYPE,SOURCE", "-T", b.dir))
	fact("sizes", "%d keys, %d clients", b.keys, b.clients)
	var shards any = b.shards
	if b.counts != nil {
		shards = b.counts
	}
	fact(cellserver, "%s, shards %d", binaryVersion(b.cellserver), shards)
	fact("redis-server", "%s", firstLine("redis-server", "--version"))
	if b.baseline != "" {
		fact(baseline, "%s", binaryVersion(b.baseline))
	}
	if b.cellModule != "" {
		fact(redisCell, "%s", b.cellModule)
	}
}

// binaryVersion returns the commit and the Go version that a binary was built from, as the go command recorded them in it.
func binaryVersion(path string) string {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return "unknown"
	}
	commit, modified := "unknown", ""
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			commit = setting.Value
		case setting.Key == "vcs.modified" && setting.Value == "true":
			modified = " with uncommitted changes"
		}
	}
	return fmt.Sprintf("commit %s%s, %s", commit, modified, info.GoVersion)
}

func readFile(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(text))
}

func firstLine(command string, arguments ...string) string {
	output, err := exec.Command(command, arguments...).Output()
	if err != nil {
		return "unknown"
	}
	line, _, _ := bytes.Cut(output, []byte("\n"))
	return string(line)
}
