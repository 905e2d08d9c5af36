package cellgate_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	nginxFrontListen = "listen 127.0.0.1:8000;"
	nginxSiteListen  = "listen unix:/tmp/nginx/proxy/site.sock backlog=4096;"
	toApplication    = "proxy_pass http://127.0.0.1:3000;"
)

// ungateNginx returns the edits that give the site the public port, with options, and its own
// directives in place of ours.
func ungateNginx(listenOptions, directives string) []string {
	return []string{
		nginxFrontListen, "listen unix:/tmp/nginx/proxy/unused.sock;",
		nginxSiteListen, "listen 127.0.0.1:8000 " + listenOptions + ";",
		nginxSiteLine, directives,
	}
}

// nginxPassword returns the directives that ask for ada's password.
func nginxPassword(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "passwords")
	harness.WriteText(t, path, "ada:{PLAIN}right\n")
	return "auth_basic staff; auth_basic_user_file " + path + ";"
}

// TestCellgateNginxKeepsTheSite puts each set of directives into the http block, the server block and a
// location. What follows a | goes into one location, which so differs from the rest of the site.
func TestCellgateNginxKeepsTheSite(t *testing.T) {
	password := nginxPassword(t)
	cases := map[string]siteCase{
		"office or password":  {"satisfy any; allow " + office + "; deny all;" + password, "401\n"},
		"office and password": {"allow " + office + "; deny all;" + password, "403\n"},
		"loopback only":       {"allow 127.0.0.1; deny all;", "403\n"},
		"banned address":      {"deny " + stranger + ";", "403\n"},
		"anybody":             {"satisfy any; allow all;", "200\n"},
		"auth_request":        {"auth_request /auth;", "401\n"},
		"proxy_cache": {"proxy_cache pages; proxy_cache_key $uri; proxy_cache_valid any 10m; proxy_ignore_headers Set-Cookie;" +
			"add_header X-Cache $upstream_cache_status;", "X-Cache: HIT"},
		"rewrite":    {"rewrite ^ /b break;", "GET /b"},
		"return":     {"return 301 /b;", "Location: http://shop.test/b"},
		"return 444": {"return 444;", "closed"},
		"add_header": {"proxy_hide_header X-Frame-Options; add_header X-Frame-Options DENY always;", "DENY"},
		"error_page": {"proxy_intercept_errors on; recursive_error_pages on; error_page 403 404 429 502 /sorry;" +
			"|proxy_intercept_errors off;", "403\n"},
		"error_page as 200": {"deny " + stranger + "; error_page 403 429 =200 /sorry;", "a page of the site"},
		"limit_req":         {"limit_req zone=requests burst=5 nodelay; limit_conn connections 1;", "503\n"},
		"body size":         {"client_max_body_size 1k;", "413\n"},
		"larger body size":  {"client_max_body_size 1k;|client_max_body_size 1m;", "3000 bytes"},
		"request headers": {`proxy_set_header X-Seen "$remote_addr $scheme $host $http_host $request_uri $proxy_add_x_forwarded_for";` +
			`proxy_set_header Authorization "";`, "X-Seen: " + office + " http shop.test shop.test:8443"},
		"no request headers": {"proxy_pass_request_headers off; proxy_pass_request_body off; proxy_set_header Content-Length '';", ", 0 bytes"},
		"filters":            {"gzip on; expires 1d; charset utf-8; server_tokens off; sub_filter a aa;", "Content-Encoding: gzip"},
		"filters turned off": {"gzip on; expires 1d; charset utf-8; ssi on;|gzip off; expires -1; charset off; ssi off;", "no-cache"},
		"response headers":   {"proxy_redirect /p /p/p; proxy_cookie_path /p /p/p; proxy_cookie_domain a.test b.test; proxy_bind 127.0.0.4;", "Path=/p/p"},
		"large headers":      {"proxy_buffer_size 128k; proxy_buffers 4 256k; proxy_busy_buffers_size 256k;", "X-Large"},
		"X-Accel-Redirect":   {"add_header X-Accel-Redirect /sorry;", "X-Accel-Redirect"},
	}
	visits := append(slices.Clone(usualVisits),
		get(stranger, "/admin/?large"),
		visit{from: stranger, line: "GET /admin/ HTTP/1.0", headers: []string{"Host: shop.test"}},
		visit{from: stranger, line: "GET http://shop.test/admin/ HTTP/1.1", headers: []string{"Host: shop.test"}})

	forEachSite(t, cases, func(t *testing.T, c siteCase) {
		directives, exception, _ := strings.Cut(c.directives, "|")
		kinds := []proxyKind{nginxProxy, nginxBudget}
		for _, block := range []string{"http", "server", "location"} {
			isRewrite := strings.HasPrefix(directives, "rewrite") || strings.HasPrefix(directives, "return")
			if (block == "http" && isRewrite) || (block == "location" && exception != "") {
				continue // nginx allows neither
			}
			in := map[string]string{block: directives}
			site := in["server"] + `
				location /admin/ { ` + in["location"] + exception + toApplication + ` }
				location = /auth { internal; proxy_pass_request_body off; proxy_set_header Content-Length ""; ` + toApplication + ` }
				location = /sorry { return 200 "a page of the site"; }`
			edits := []string{nginxSiteLine, nginxSiteLine + site, nginxHTTPLine, nginxHTTPLine + in["http"] + `
				proxy_cache_path cache keys_zone=pages:1m;
				limit_req_zone $binary_remote_addr zone=requests:1m rate=1r/m;
				limit_conn_zone $http_x_try zone=connections:1m;`}
			for _, kind := range kinds {
				t.Run(block+"/"+kind.files[0], func(t *testing.T) {
					kind.startPair(t, edits, ungateNginx("", site)).wantAlike(c.effect, visits)
				})
			}
			kinds = testenv.Size(kinds[:1], kinds) // the two share the front block, so once is enough
		}
	})
}

func TestCellgateNginxKeepsTheSiteBehindABalancer(t *testing.T) {
	const trust = "set_real_ip_from " + balancer + "; real_ip_header X-Forwarded-For; underscores_in_headers on;"
	const site = "allow " + office + "; allow " + balancer + "; deny all; add_header X-Seen $remote_addr always;"
	visits := append(slices.Clone(usualVisits),
		get(balancer, "/", "X-Forwarded-For: "+office, "With_Underscore: a"),
		get(balancer, "/", "X-Forwarded-For: "+office+", "+stranger, "X-Cellgate-Client: "+office),
		get(balancer, "/", "X-Forwarded-For: 2001:db8::1"))
	forEachSite(t, map[string]siteCase{
		"http":  {nginxHTTPLine, "X-Seen: 2001:db8::1"},
		"front": {nginxFrontLine, "X-Seen: 2001:db8::1"},
	}, func(t *testing.T, c siteCase) {
		own := site + "underscores_in_headers on;"
		nginxProxy.startPair(t,
			[]string{c.directives, c.directives + trust, nginxSiteLine, nginxSiteLine + own},
			ungateNginx("", site+trust),
		).wantAlike(c.effect, visits)
	})
}

// nginxTLS returns the edits that the manual gives for a site with TLS.
func nginxTLS() []string {
	return []string{
		nginxFrontListen, "listen 127.0.0.1:8000 ssl;",
		nginxSiteListen, strings.Replace(nginxSiteListen, ";", " ssl;", 1),
		"$gate_site http://unix:/tmp/nginx/proxy/site.sock", "$gate_site https://site",
		"\nhttp {", "\nhttp { upstream site { server unix:/tmp/nginx/proxy/site.sock; keepalive 64; keepalive_timeout 2s; }",
	}
}

func nginxCertificate(files harness.Certificates) string {
	return "ssl_certificate " + files.Certificate + "; ssl_certificate_key " + files.Key + ";"
}

func withTLS(config *tls.Config) func(net.Conn) net.Conn {
	return func(conn net.Conn) net.Conn { return tls.Client(conn, config) }
}

func TestCellgateNginxKeepsTheSiteWithTLS(t *testing.T) {
	files := harness.MakeCertificatesFor(t, "shop.test", net.IPv4(127, 0, 0, 1))
	forEachSite(t, map[string]siteCase{
		"scheme":       {`if ($scheme != https) { return 301 https://$host; } proxy_set_header X-Seen "$scheme $https $ssl_server_name";`, "https on shop.test"},
		"only TLS 1.3": {"ssl_protocols TLSv1.3;", "Location: https://shop.test/admin/"},
		"password":     {nginxPassword(t), "401\n"},
	}, func(t *testing.T, c siteCase) {
		site := c.directives + nginxCertificate(files) + "server_name shop.test; location /admin/ {" + toApplication + "}"
		for _, kind := range []proxyKind{nginxProxy, nginxBudget} {
			pair := kind.startPair(t, append(nginxTLS(),
				nginxHTTPLine, nginxHTTPLine+"proxy_ssl_verify on; proxy_ssl_trusted_certificate "+harness.MakeCertificates(t).Authority+";",
				nginxFrontLine, nginxFrontLine+nginxCertificate(files), nginxSiteLine, nginxSiteLine+site,
			), ungateNginx("ssl", site))
			pair.gated.secure = withTLS(&tls.Config{RootCAs: harness.RootsOf(t, files), ServerName: "shop.test"})
			pair.plain.secure = pair.gated.secure
			pair.wantAlike(c.effect, usualVisits)
		}
	})
}

// TestCellgateNginxDemandsClientCertificates: a demand that stays in the site's block admits nobody, and
// one that has moved to the front block works.
func TestCellgateNginxDemandsClientCertificates(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files := harness.MakeCertificates(t)
	client, trusted := harness.MakeClientCertificate(t)
	demand := "ssl_verify_client on; ssl_client_certificate " + trusted + ";"

	// nginx has a certificate for its own upstreams, which the site's CA has signed too.
	own := "proxy_ssl_certificate " + trusted + "; proxy_ssl_certificate_key " + writeKey(t, client) + ";"
	for _, c := range []struct{ http, front, site, with, without string }{
		{"", "", demand, "400", "400"},
		{demand, "", "", "400", "400"},
		{"", "", strings.Replace(demand, " on;", " optional;", 1) + "if ($ssl_client_verify != SUCCESS) { return 403; }", "403", "403"},
		{"", demand, "", "200", "400"},
	} {
		p, _ := nginxProxy.startWithCellgate(t, []string{slowExampleRules(t)}, append(nginxTLS(),
			nginxHTTPLine, nginxHTTPLine+nginxCertificate(files)+own+c.http,
			nginxFrontLine, nginxFrontLine+c.front, nginxSiteLine, nginxSiteLine+c.site)...)
		status := func(certificates ...tls.Certificate) string {
			p.secure = withTLS(&tls.Config{RootCAs: harness.RootsOf(t, files), ServerName: "localhost", Certificates: certificates})
			return p.answer(visit{from: "127.0.0.1", line: "GET / HTTP/1.1", headers: []string{"Host: localhost"}}, "a")[:3]
		}
		if with, without := status(client), status(); with != c.with || without != c.without {
			t.Errorf("%+v: got %s with a certificate and %s without", c, with, without)
		}
	}
}

// TestCellgateNginxKeepsHostsApart has a second site for the office. No spelling of a host leads to
// another site than it does without cellgate.
func TestCellgateNginxKeepsHostsApart(t *testing.T) {
	testenv.SkipUnlessAll(t)
	needLoopbackAddresses(t)
	t.Parallel()
	const names, rules = "server_name staff.test *.staff.test;", "allow " + office + "; deny all; add_header X-Staff $host always;"
	const second = names + rules + "location / {" + toApplication + "}"
	const first, last = "add_header X-Shop $host always;", "    }\n}\n"
	pair := nginxProxy.startPair(t, []string{nginxSiteLine, nginxSiteLine + first, last, `}
		server { ` + nginxFrontListen + names + nginxFrontLine + ` set $gate_site http://unix:/tmp/nginx/proxy/staff.sock; }
		server { listen unix:/tmp/nginx/proxy/staff.sock; ` + nginxSiteLine + second + " } }",
	}, append(ungateNginx("", first), last, "} server { "+nginxFrontListen+second+" } }"))
	var visits []visit
	for _, from := range []string{stranger, office} {
		for _, target := range []string{"/", "http://staff.test/", "http://shop.test/"} {
			for _, host := range []string{"shop.test", "staff.test", "A.Staff.Test.:81", "unknown.test", "[::1]:81", "[::1]"} {
				visits = append(visits, visit{from: from, line: "GET " + target + " HTTP/1.1", headers: []string{"Host: " + host}})
			}
		}
	}
	pair.wantAlike("X-Staff: a.staff.test", visits)

	// Some health checks name no host.
	if got := pair.gated.answer(visit{from: stranger, line: "GET / HTTP/1.0"}, "a"); !strings.Contains(got, "X-Shop") {
		t.Errorf("a request without a host gets\n%s", got)
	}
}

// TestCellgateNginxRefusesALeftoverListen: the site's block must not serve past the limit.
func TestCellgateNginxRefusesALeftoverListen(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p, _ := nginxProxy.startWithCellgate(t, []string{slowExampleRules(t)},
		nginxSiteLine, "listen 127.0.0.1:8000 default_server; error_page 500 = /;"+nginxSiteLine)
	if reply := p.refuses(500, "GET /"); !strings.Contains(reply.body, "Unix socket") {
		t.Errorf("the answer %q does not name the mistake", reply.body)
	}
}

func TestCellgateNginxLogsEachRequestOnce(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, kind := range []proxyKind{nginxProxy, nginxBudget} {
		p, _ := kind.startWithCellgate(t, []string{"--rules=" + harness.WriteGateRules(t, siteRules)})
		p.passes(200, "GET /a", "X-Try: a", demoKey)
		p.refuses(429, "GET /b", "X-Try: a", demoKey)
		p.passes(404, "GET /c?status=404", "X-Try: c", demoKey)
		p.refuses(429, "GET /last", "X-Try: a", demoKey)
		var lines []string
		harness.WaitFor(t, "the last request is in the log", func() bool {
			text, _ := os.ReadFile(filepath.Join(p.dir, "access.log")) // if it is missing, the wait fails
			lines = nil
			for line := range strings.Lines(string(text)) {
				fields := strings.Fields(line)
				lines = append(lines, fmt.Sprint(fields[0], " ", fields[6], " ", fields[8]))
			}
			return strings.Contains(string(text), "/last")
		})
		want := []string{"127.0.0.1 /a 200", "127.0.0.1 /b 429", "127.0.0.1 /c?status=404 404", "127.0.0.1 /last 429"}
		if !slices.Equal(lines, want) {
			t.Errorf("%s logs %q, want %q", kind.files[0], lines, want)
		}
	}
}

func writeKey(t *testing.T, certificate tls.Certificate) (path string) {
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(t.TempDir(), "client.key")
	harness.WriteText(t, path, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	return path
}
