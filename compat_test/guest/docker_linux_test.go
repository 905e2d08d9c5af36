package guest_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/version"
)

const (
	startDocker   = "compat_test/guest/testdata/start-docker $PWD/Dockerfile " + oldClone + "/Dockerfile"
	containerLogs = "docker ps -a; docker ps -aq | xargs -rtn 1 docker logs --tail 30"

	// composePassword has what means something to a shell, to Compose or in a URL.
	composePassword = `-n a:b@c/d "$HOME" 'ä' %s *`
)

func TestDocker(t *testing.T) { onDebian(t, testDocker) }

func testDocker(s harness.Shell) {
	s.Run(startDocker)
	compose := s.With("PASSWORD="+composePassword, "REDISCLI_AUTH="+composePassword)
	step(s, "build", containerLogs, testBuild)
	step(s, "run", containerLogs, testRun)
	step(s, "memory limit", containerLogs, testMemoryLimit)
	step(s, "run cellgate", containerLogs, testRunCellgate)
	step(compose, "replace Redis", containerLogs, testReplaceRedis)
	step(compose, "compose", containerLogs, testCompose)
	step(compose, "compose cluster", containerLogs, testComposeCluster)
	step(compose, "compose upgrade", containerLogs, testComposeUpgrade)
}

// splitCommands returns the first line of a block of commands, and the rest.
func splitCommands(block string) (first, rest string) {
	first, rest, _ = strings.Cut(block, "\n")
	return first, strings.TrimSpace(rest)
}

// detached makes docker run return the container's ID, where a user would leave it running in a terminal.
func detached(commands string) string {
	return strings.Replace(commands, "docker run ", "docker run -d ", 1)
}

func awaitHealthy(s harness.Shell, container string) {
	s.T.Helper()
	await(s, "docker inspect -f {{.State.Health.Status}} "+container+" | grep -x healthy")
}

func testBuild(s harness.Shell) {
	buildServer, _ := splitCommands(inManual(s.T, "start/install.md", "In Docker", 0))
	buildGate, _ := splitCommands(inHeader(s.T, "Dockerfile", 1))
	for _, builder := range []string{"DOCKER_BUILDKIT=1", "DOCKER_BUILDKIT=0"} {
		s.With(builder).Run("docker rmi -f cellserver cellgate; " + buildServer + "; " + buildGate)
		for _, name := range []string{"cellserver", "cellgate"} {
			s.Run("docker run --rm " + name + " --version | grep -F " + version.Number)
		}
	}
}

func testRun(s harness.Shell) {
	_, commands := splitCommands(inManual(s.T, "start/install.md", "In Docker", 0))
	container := s.Run(detached(commands))
	awaitHealthy(s, container)
	s.Want(inManual(s.T, "start/install.md", "In Docker", 1)+" | xargs", "0 16 15 -1 2")
	s.WantRefused("redis-cli -e PING", "NOAUTH")
	ledger := keepLedger(s.T, "the client", plainCaller(s.T, redis.Options{Password: s.Run("cat ~/.cellserver/passwords/default")}))

	s.Run("docker kill " + container + "; docker rm " + container)
	container = s.Run(detached(commands))
	ledger.awaitAnswers(s.T)
	s.Want("docker stop "+container+" >&2; docker wait "+container, "0")
	s.Run("docker start " + container)
	ledger.awaitAnswers(s.T)
	s.Run("docker rm -f " + container)
}

func testMemoryLimit(s harness.Shell) {
	s = s.With("REDISCLI_AUTH=" + password)
	s.Run("docker run -d --name small --memory 128m --memory-swap 128m -p 6379:6379 cellserver --requirepass " + password)
	await(s, hasMaxmemory("redis-cli", 80))
	ledger := keepLedger(s.T, "the client", plainCaller(s.T, redis.Options{Password: password}))
	s.Run("docker update --memory 64m small")
	await(s, hasMaxmemory("redis-cli", 32))

	// That is twice the limit. redis-benchmark fails at the first error.
	s.Run("redis-benchmark -a " + password + " -c 1 -P 16 -n 8400 -r 1000000000 SET __rand_int__ " + strings.Repeat("x", 16000) + " EX 1800")
	s.Run("redis-cli INFO stats | grep '^evicted_keys:[1-9]'")
	ledger.awaitAnswers(s.T)
	s.Want("docker inspect -f '{{.State.Status}} {{.State.OOMKilled}}' small", "running false")
	s.Run("docker rm -fv small")
}

// statuses prints those of four requests to cellgate. The shipped rules allow three a minute.
const statuses = `curl -s -o /dev/null -w '%{http_code}\n' 'localhost:8080/check?[1-4]' | xargs`

func testRunCellgate(s harness.Shell) {
	_, command := splitCommands(inHeader(s.T, "Dockerfile", 1))
	container := s.Run(detached(command))
	awaitHealthy(s, container)
	s.Want(statuses, "200 200 200 429")
	s.Want("docker stop "+container+" >&2; docker wait "+container, "0")
}

func testReplaceRedis(s harness.Shell) {
	diff := harness.CodeBlocks(s.T, "operate/server.md", "Replacing a Redis image", 2)[1]
	changed := regexp.MustCompile(`(?m)^   (-.*\n|[+ ])`).ReplaceAllString(diff, "")
	harness.WriteText(s.T, "/srv/compose.yaml", changed+"volumes: {data: }\n")
	s = s.With("COMPOSE_FILE=/srv/compose.yaml")
	s.Run("docker compose up --wait")
	s.Want("docker compose exec redis redis-cli --raw CL.THROTTLE user123 15 30 60 | xargs", "0 16 15 -1 2")
	s.Run("docker compose down -v")
}

// composeUp returns the first command of a Compose file's header, made to return once all is healthy, and the second.
func composeUp(t *testing.T, file string) (up, next string) {
	up, next = splitCommands(inHeader(t, file, 0))
	return up + " --wait", next
}

// wantGuarded requires that a server of a Compose file has a bound on its memory, and a password that ps does not show.
func wantGuarded(s harness.Shell, container string) {
	s.T.Helper()
	s.Run(hasMaxmemory("docker exec "+container+" redis-cli --raw", 176))
	s.WantRefused("docker exec "+container+" env -u REDISCLI_AUTH redis-cli -e PING", "NOAUTH")
	if shown := s.Run("ps -eww -o args"); strings.Contains(shown, composePassword) {
		s.T.Errorf("ps shows the password:\n%s", shown)
	}
}

// testCompose begins with the server alone, and then adds cellgate.
func testCompose(s harness.Shell) {
	const server = "cellserver-cellserver-1"
	s = s.With("COMPOSE_FILE=deploy/compose.yaml")
	up, _ := composeUp(s.T, "deploy/compose.yaml")
	s.Run(up)
	s.Run("redis-cli -e CL.CHECK acme api 1")
	wantGuarded(s, server)
	dialServer := dialAny(server, "6379")
	ledger := keepLedger(s.T, "the client", plainCaller(s.T, redis.Options{Password: composePassword, Dialer: dialServer}))

	s.Run("kill -9 $(docker inspect -f {{.State.Pid}} " + server + ")") // after docker kill, there would be no restart
	ledger.awaitAnswers(s.T)

	// The next up must not compile, and the server must say how to get its files back from root.
	s.Run("docker compose down; chown -R 0:0 /var/lib/docker/volumes/cellserver_data/_data/*; mv go.mod go.mod.away")
	complaint := s.WantRefused("docker compose run --rm cellserver", "belongs to user 0")
	s.Run(strings.Replace(regexp.MustCompile(`docker compose run --rm --user[^)]*`).FindString(complaint), "SERVICE", "cellserver", 1))
	s.Run(up + "; mv go.mod.away go.mod")
	ledger.awaitAnswers(s.T)
	s.Run("docker compose down")

	s = s.With("COMPOSE_FILE=deploy/compose-cellgate.yaml")
	up, request := composeUp(s.T, "deploy/compose-cellgate.yaml")
	for range 2 {
		s.Run(up)
		wantGuarded(s, server)
		ledger.awaitAnswers(s.T)
		s.Run(request + " | grep -E '^HTTP/1.1 (200|429)'")
		await(s, statuses+"; docker exec "+server+" redis-cli KEYS 'gate:*' | grep gate:")
		s.Run("docker compose down")
	}
}

// dialAny connects to any running container with a name, or a part of one, as a name in their network would. It asks the
// engine itself, since the command docker would take a second of the guest's time for each connection.
func dialAny(name, port string) func(context.Context, string, string) (net.Conn, error) {
	engine := http.Client{Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", "/run/docker.sock") },
	}}
	return func(context.Context, string, string) (net.Conn, error) {
		response, err := engine.Get(`http://docker/containers/json?filters={"name":["` + name + `"]}`)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		containers, err := io.ReadAll(response.Body)
		addresses := regexp.MustCompile(`"IPAddress":"([\d.]+)"`).FindAllSubmatch(containers, -1)
		if len(addresses) == 0 {
			return nil, cmp.Or(err, errors.New("no container runs"))
		}
		return net.DialTimeout("tcp", net.JoinHostPort(string(addresses[rand.N(len(addresses))][1]), port), callTimeout)
	}
}

func testComposeCluster(s harness.Shell) {
	s = s.With("COMPOSE_FILE=deploy/compose-cluster.yaml")
	up, call := composeUp(s.T, "deploy/compose-cluster.yaml")
	s.Run("docker rmi cellserver:" + version.Number + " || true") // so that this file has to build it
	s.Run(up)
	wantGuarded(s, "cellserver-cluster-node1-1")
	s.Want(call+" | xargs", "0 16 15 -1 2")
	dialNode := dialAny("cellserver-cluster-node", "6380")
	ledger := keepLedger(s.T, "the client", plainCaller(s.T, redis.Options{Password: composePassword, Dialer: dialNode}))

	// The other network takes the cluster's addresses.
	s.Run("docker compose down; docker network create other; " + up)
	ledger.awaitAnswers(s.T)

	master := s.Run(`docker compose exec node1 redis-cli CLUSTER NODES | grep master | grep -o 'node[123]'`)
	func() {
		defer ledger.hold()()
		await(s, "docker compose exec "+master+" /cellserver status --nodes-only")
		s.Run("docker compose kill " + master)
	}()
	ledger.awaitAnswers(s.T)
	s.Run(up)
	await(s, "docker compose exec "+master+" /cellserver status --nodes-only")
	s.Run("docker compose down")
}

// testComposeUpgrade replaces the last release's container, and keeps its volume.
func testComposeUpgrade(s harness.Shell) {
	up, _ := composeUp(s.T, "deploy/compose.yaml")
	s.Run("docker compose -f deploy/compose.yaml down -v; cd " + oldClone + "; " + up) // the volume of the earlier steps has the same name
	ledger := keepLedger(s.T, "the client", plainCaller(s.T, redis.Options{Password: composePassword}))
	s.Run(up)
	ledger.awaitAnswers(s.T)
	s.Run("docker exec cellserver-cellserver-1 /cellserver --version | grep -F " + version.Number)
}
