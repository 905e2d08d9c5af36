package main

import (
	"bufio"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/respclient"
)

func TestReplyTextRefuses(t *testing.T) {
	for wire, want := range map[string]string{
		"-LOADING wait\r\n": "LOADING wait",
		"":                  "EOF",
		"$-1\r\n":           "null",
		"*1\r\n-ERR x\r\n":  "ERR x",
	} {
		if got, err := replyText(respclient.Read(bufio.NewReader(strings.NewReader(wire)))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v, want an error that says %q", wire, got, err, want)
		}
	}
}

func TestKeyName(t *testing.T) {
	if got := keyName(7); got != "key:000000000007" {
		t.Errorf("got %q", got)
	}
}

func TestInfoField(t *testing.T) {
	const info = "# Persistence\r\nloading:0\r\naof_rewrite_scheduled:1\r\n"
	for name, want := range map[string]string{"loading": "0", "aof_rewrite_scheduled": "1", "aof_rewrite": "", "scheduled": ""} {
		if got := infoField(info, name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}
