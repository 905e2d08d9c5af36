package remote

import (
	"fmt"
	"testing"
)

func TestParseMembers(t *testing.T) {
	members, err := ParseMembers("a :1@1 myself,master - 0 0 0 connected 0-9 12 [3->-b]\n"+
		"b fd00::2:2@2 slave,fail a 0 0 0 disconnected\nc 10.0.0.3:3@3,pod.svc slave a 0 0 0 connected\n", "here:9")
	const want = "[{a here:1  11 1 [myself master]} {b [fd00::2]:2 a 0 0 [slave fail]} {c pod.svc:3 a 0 0 [slave]}]"
	if err != nil || fmt.Sprint(members) != want {
		t.Error(members, err)
	}
	if _, err := ParseMembers("OK", "here:9"); err == nil {
		t.Error("no error")
	}
}
