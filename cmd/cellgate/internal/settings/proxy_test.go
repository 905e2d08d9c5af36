package settings

import (
	"strings"
	"testing"
)

func TestProxyHeaders(t *testing.T) {
	got := mustLoad(t, "CELLGATE_PROXY_HEADERS=URL=x-original-url,address=X-Real-IP").ProxyHeaders
	if want := (ProxyHeaders{URL: "X-Original-Url", Address: "X-Real-Ip"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for _, faulty := range []string{",", "X-Real-IP", "path=A", "uri=", "uri=A:", "uri=A,uri=B", "url=A,host=B", "url=A,uri=B"} {
		if _, err := load("--proxy-headers " + faulty); err == nil || !strings.HasPrefix(err.Error(), "--proxy-headers ") {
			t.Errorf("%s: got %v", faulty, err)
		}
	}
}
