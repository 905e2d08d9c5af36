//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Every form and distribution passes its checks on a real server, in both loops.
func TestOnServer(t *testing.T) {
	address := startServer(t)
	report := regexp.MustCompile(`\n[1-9]\d* calls, \d+ refused, \d+ a second\np50 [\d.]+ ms, p99 `)
	runs := []string{"-distribution zipf -refused 0.3", "-distribution hot", "-rate 20000 -form three -refused 0.3"}
	for _, form := range loadgen.Forms() {
		runs = append(runs, "-form "+form.Name)
	}
	for i, flags := range runs {
		var out strings.Builder
		arguments := fmt.Sprintf("-address %s -namespace %d -keys 3000 -clients 4 -duration 20ms %s", address, i, flags)
		if err := run(t.Context(), strings.Fields(arguments), &out); err != nil || !report.MatchString(out.String()) {
			t.Errorf("%s: %v\n%s", flags, err, &out)
		}
	}
	err := run(t.Context(), strings.Fields("-namespace 1 -keys 3000 -address "+address), io.Discard)
	if err == nil || !strings.Contains(err.Error(), "had some of them before") {
		t.Errorf("in a used namespace: %v", err)
	}
}

func TestBadFlags(t *testing.T) {
	for arguments, want := range map[string]string{
		"-form other": `"other"`, "-distribution other": `"other"`, "-keys 0": "keys", "-keys 2 -form three": "keys",
		"-keys 100000001": "keys", "-refused 1.5": "refused", "-refused NaN": "refused", "-namespace 10000": "namespace",
		"-clients 0": "-clients", "-depth 0": "-depth", "-rate -1": "-rate", "-rate 5 -depth 5": "-depth",
		"-duration 0s": "-duration", "-duration 1h": "-duration", "stray": `"stray"`, "-cacert x": "-tls",
		"-address host:1 -tls -cacert main.go -keys 0": "no certificate",
	} {
		// The address is none, so that nothing is sent if a flag is accepted.
		err := run(t.Context(), strings.Fields("-address - "+arguments), io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want one that names %s", arguments, err, want)
		}
	}
}

// startServer returns the address of a server that has finished loading.
func startServer(t *testing.T) string {
	testenv.AvoidMidnight(t)
	config := config.Default()
	config.LogFile = testenv.LogFile(t)
	config.Bind, config.Port, config.Dir, config.Save = []string{"127.0.0.1"}, testenv.FreePort(t), t.TempDir(), nil
	check, _ := loadgen.FormNamed("check")
	config.PolicyFile = filepath.Join(config.Dir, "policies.conf")
	if err := os.WriteFile(config.PolicyFile, []byte(check.Policy), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		<-served
	})
	address := testenv.Address(config.Port)
	c, err := respclient.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for {
		reply, err := c.Do("DBSIZE")
		if err != nil {
			t.Fatal(err)
		}
		if reply.Err() == nil {
			return address
		}
	}
}
