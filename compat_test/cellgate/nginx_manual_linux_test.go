package cellgate_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestCellgateNginxManual follows the manual with a master and two workers, on a site that has a password.
func TestCellgateNginxManual(t *testing.T) {
	testenv.SkipUnlessAll(t)
	if _, err := user.Lookup("www-data"); err != nil || os.Getuid() != 0 {
		t.Skip("needs root, and the user www-data")
	}
	t.Parallel()
	program, dir := realredis.Tool(t, "nginx"), filepath.Dir(testenv.SocketPath(t))
	g, files := harness.StartCellgate(t, "--headers=quota", "--rules="+harness.WriteGateRules(t, siteRules)), harness.MakeCertificates(t)
	plainAddress, secureAddress := testenv.Address(testenv.FreePort(t)), testenv.Address(testenv.FreePort(t))
	local := strings.NewReplacer("/etc/nginx", dir, "/var/lib", dir, "/var/log/nginx", dir,
		"listen 80", "listen "+plainAddress, "listen 443 ssl", "listen "+secureAddress+" ssl http2").Replace
	run := func(script string) (string, error) {
		output, err := testenv.Command("sh", "-ec", "cd ../..\n"+local(script)).CombinedOutput()
		return string(output), err
	}
	mustRun := func(script string) {
		t.Helper()
		if output, err := run(script); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, output)
		}
	}

	blocks := harness.CodeBlocks(t, "how-to/proxies.md", "nginx", 3)
	install, unit, plain := blocks[0], blocks[1], blocks[2]
	secure := harness.CodeBlocks(t, "how-to/proxies.md", "TLS", 1)[0]
	_, removeSockets, _ := strings.Cut(unit, "ExecStartPre=-")
	mustRun(install + "chmod 755 /etc/nginx; echo 'ada:{PLAIN}right' >/etc/nginx/passwords; chmod 644 /etc/nginx/passwords\n" +
		"sed -i 's/127.0.0.1:8080/" + g.HTTP + "/; s/100ms/60s/' /etc/nginx/cellgate-*.conf")
	const site = `satisfy any; allow ` + office + `; deny all; auth_basic staff; auth_basic_user_file passwords; location / { empty_gif; }`
	secure = strings.Replace(secure, "# ...", nginxFrontLine+nginxCertificate(files), 1)
	secure = strings.Replace(secure, "# ...", nginxSiteLine+nginxCertificate(files)+site, 1)
	harness.WriteText(t, dir+"/nginx.conf", local(`daemon off; user www-data; worker_processes 2; pid pid; error_log stderr notice;
		worker_rlimit_nofile 4096; events { worker_connections 4096; }
		http { access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
		`+strings.Replace(plain, "# The rest stays as it is.", site, 1)+secure+"}"))
	arguments := []string{"-p", dir, "-e", "stderr", "-c", dir + "/nginx.conf"}
	nginx := program + " " + strings.Join(arguments, " ")

	tries := 0
	wantService := func() {
		t.Helper()
		for _, url := range []string{"http://" + plainAddress, "https://" + secureAddress} {
			transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: harness.RootsOf(t, files)}}
			p := &frontProxy{t: t, url: url, client: &http.Client{Timeout: harness.Patience, Transport: transport}}
			tries++
			first, second := fmt.Sprint("X-Try: a", tries), fmt.Sprint("X-Try: b", tries)
			got := fmt.Sprint(p.send("GET /", first).status, p.send("GET /", first, basicLogin("ada", "right")).status,
				p.send("GET /", second, basicLogin("ada", "right")).status)
			if transport.CloseIdleConnections(); got != "401 429 200" {
				t.Fatalf("%s: a guess, a login over the limit and a login get %s, want 401 429 200", url, got)
			}
		}
	}
	// start returns a log that says when nginx has reloaded, and a function that kills all its processes.
	start := func() (log *harness.Gate, kill func()) {
		mustRun(nginx + " -t\n" + removeSockets)
		log = &harness.Gate{T: t}
		master := testenv.Command(program, arguments...)
		testenv.EndWithTest(t, master)
		master.Stderr = log
		if err := master.Start(); err != nil {
			t.Fatal(err)
		}
		log.Logs("start worker process ")
		kill = sync.OnceFunc(func() {
			_ = syscall.Kill(-master.SysProcAttr.Pgid, syscall.SIGKILL) // fails only if all have ended
			_ = master.Wait()                                           // the error says that it was killed
		})
		t.Cleanup(kill)
		return log, kill
	}

	log, kill := start()
	wantService()
	mustRun(nginx + " -t && " + nginx + " -s reload")
	log.Logs("exited with code 0")
	wantService()

	const maySend = " -s /bin/sh -c 'test -w /var/lib/nginx-sites/example.sock'"
	mustRun("su www-data" + maySend)
	if _, err := run("su nobody" + maySend); err == nil {
		t.Error("any user of the machine can open the site's socket")
	}

	kill()
	harness.WaitFor(t, "the port is free", func() bool {
		conn, err := net.Dial("tcp", secureAddress)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	start()
	wantService()
}

// TestCellgateNginxAfterAuthentication puts the front block behind the site, as the manual does. Only
// somebody with ada's password can spend her limit or her budget.
func TestCellgateNginxAfterAuthentication(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	blocks := harness.CodeBlocks(t, "how-to/proxies.md", "Limiting after authentication", 2)
	inner, outer := blocks[0], blocks[1]
	local := strings.NewReplacer("/var/lib/nginx-sites", "/tmp/nginx/proxy").Replace
	site := nginxPassword(t) + "location /api {" + local(outer) + "}"
	ada := []string{basicLogin("ada", "right"), "X-Customer: other", "X-Cellgate-Client: 192.0.2.1"}
	guess := []string{basicLogin("ada", "guess"), "X-Customer: ada"}

	rules := "--rules=" + harness.WriteGateRules(t, strings.Replace(siteRules, "X-Try", "X-Customer", 1))
	p, g := nginxProxy.startWithCellgate(t, []string{rules, "--log-refusals=values"},
		append(ungateNginx("", site), nginxHTTPLine, nginxHTTPLine+local(inner))...)
	p.wantNoQuota(p.refuses(401, "GET /api", guess...))
	p.wantQuota(p.passes(200, "POST /api a body", ada...), 0)
	p.wantQuota(p.refuses(429, "GET /api", ada...), 0)
	g.Logs("try=ada")
	g.Kill()
	p.refuses(401, "GET /api", guess...)
	p.passes(200, "GET /api", ada...)

	p, g = nginxBudget.startWithCellgate(t, []string{exampleBudget, "--log-refusals=values"}, append(longChargeTimeouts,
		nginxFrontListen, "listen unix:/tmp/nginx/proxy/limit.sock;"+nginxSiteLine, "set $gate_customer $customer;", "",
		"$gate_site http://unix:/tmp/nginx/proxy/site.sock", "$gate_site http://127.0.0.1:3000",
		nginxSiteListen, nginxFrontListen, nginxSiteLine, site)...)
	p.refuses(401, "GET /api?cost=600", guess...)
	p.wantTokens(p.passes(200, "GET /api?cost=1200", ada...), "tokens", 1000)
	awaitCharged(g, 1200)
	p.refuses(429, "GET /api", ada...)
	g.Logs("customer=ada")
}
