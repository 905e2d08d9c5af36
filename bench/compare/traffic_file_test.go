package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func trafficIn(text string) fstest.MapFS {
	return fstest.MapFS{trafficFile: {Data: []byte(text)}, "one.lua": {Data: []byte("return 1")}}
}

func TestReadTraffic(t *testing.T) {
	rows, err := readTraffic(trafficIn("# rows\r\n\n[a]\ncallers: 5\nfirst: SET k @3\nGET \"a b\"\n\n\nevalsha @one.lua 0\nEVAL @one.lua @x\n\n[b]\nPING"))
	if err != nil || len(rows) != 2 {
		t.Fatal(rows, err)
	}
	const want = `a 5 [["SET" "k" "xxx"]] [[["GET" "a b"]] [["evalsha" "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" "0"] ["EVAL" "return 1" "@x"]]]`
	if got := fmt.Sprintf("%s %d %q %q", rows[0].name, rows[0].keys, rows[0].first, rows[0].traffic); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestReadTrafficRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"PING": ":1: the line is before", "[a]\n\n": "a has no command", "[a]\nGET \"": ":2: resp: unbalanced",
		"[a]\nEVAL @two.lua 0": "two.lua", "[a]\ncallers: 0\nPING": "not a positive number",
	} {
		if _, err := readTraffic(trafficIn(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %s", text, err, want)
		}
	}
}

func TestShippedTrafficReads(t *testing.T) {
	for _, folder := range []string{"../traffic", "../traffic/commands"} {
		if rows, err := readTraffic(os.DirFS(folder)); err != nil || len(rows) == 0 {
			t.Errorf("%s: %d rows, %v", folder, len(rows), err)
		}
	}
}
