package remote

import (
	"strings"
	"testing"
)

func TestServersBeforeTheFirstStableReleaseAreRefused(t *testing.T) {
	for version, want := range map[string]string{"1.0.0": TooOld, "0.2.0": TooOld, "1.1.0": "", "10.0.0": "", "": ""} {
		_, err := checkInfo("# Server\r\ncellserver_version:" + version + "\r\nrole:master\r\n")
		if Code(err) != want || err != nil && !strings.Contains(err.Error(), version) {
			t.Errorf("the version %q gives %v, want the code %q", version, err, want)
		}
	}
}
