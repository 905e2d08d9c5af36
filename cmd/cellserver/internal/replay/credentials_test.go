package replay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// exampleHash is what the manual's command prints for exampleKey, and so its caller's name in cellgate.
const exampleKey, exampleHash = "sk_live_MADEUP123", "RqD5vRGIP1EShqApvAY7uFyo"

func TestCredentialsAreNamedAsInCellgate(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.html")
	for _, c := range []struct{ by, line, want string }{
		{"X-Auth-Token", `{"ts":1773489601,"request":{"headers":{"X-Auth-Token":["VALUE"]}}}`, exampleHash},
		{"http_x_session_id", "ts=1773489601 http_x_session_id=VALUE", exampleHash},
		{"sid", `{"ts":1773489601,"cookies":{"sid":"VALUE"}}`, exampleHash},
		{"api_key", "ts=1773489601 api_key=VALUE", exampleHash},
		{"X-Customer", `{"ts":1773489601,"request":{"headers":{"X-Customer":["VALUE"]}}}`, exampleKey},
		{"key", `1773489601.000000 [0 127.0.0.1:5000] "CL.THROTTLE" "VALUE" "1" "1" "60"`, exampleKey}, // a stored key
	} {
		log := strings.Repeat(strings.Replace(c.line, "VALUE", exampleKey, 1)+"\n", 30)
		for _, option := range []string{"--count=5", "--rule=1/1m", "--json", "--html=" + page} {
			out, err := replayed(t, log, "--by", c.by, option)
			content, _ := os.ReadFile(page)
			isShown := strings.Contains(out+string(content), exampleKey)
			if err != nil || !strings.Contains(out, c.want) || isShown != (c.want == exampleKey) {
				t.Errorf("--by %s %s: want the caller only as %s, got %v\n%s", c.by, option, c.want, err, out)
			}
		}
	}
}

func TestPlansNameACredentialByItsHashOrItsValue(t *testing.T) {
	log := strings.Repeat("ts=1773489601 x_auth_token="+exampleKey+"\n", 10)
	policies := fileWith(t, "api day 1/day\napi:pro day 7/day\n")
	for rows, want := range map[string]int64{
		exampleHash + ",pro": 3, exampleKey + ",pro": 3, "other,pro": 9,
	} {
		r := reportOn(t, log, "--by=x_auth_token", "--policy-file", policies, "--plans", fileWith(t, "id,plan\n"+rows+"\n"))
		if got := r.Rules[0].RefusedCalls; got != want {
			t.Errorf("with the plans %q, %d calls are refused, want %d", rows, got, want)
		}
	}
}
