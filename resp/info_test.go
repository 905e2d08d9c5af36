package resp

import (
	"maps"
	"reflect"
	"strings"
	"testing"
)

func TestParseInfo(t *testing.T) {
	const text = "# Server\r\nrun_id:7\r\nconfig_file:\r\n\r\nnoise\r\n# Modules\r\nmodule:name=a,ver=1\r\nmodule:name=b\r\nslave0:ip=::1,port=1"
	want := Info{
		Fields:   map[string]string{"run_id": "7", "config_file": "", "slave0": "ip=::1,port=1"},
		Sections: map[string]bool{"server": true, "modules": true},
		Modules:  []string{"a", "b"},
	}
	for _, form := range []string{text, "txt:" + text, strings.ReplaceAll(text, "\r", "")} {
		if got := ParseInfo(form); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", form, got, want)
		}
	}
	if id, missing := want.Int("run_id"), want.Int("other"); id != 7 || missing != 0 {
		t.Errorf("the numbers are %d and %d, want 7 and 0", id, missing)
	}
	if got := InfoPairs(want.Fields["slave0"]); !maps.Equal(got, map[string]string{"ip": "::1", "port": "1"}) {
		t.Errorf("the pairs are %v", got)
	}
}
