//go:build envoy

package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// startEnvoy runs deploy/envoy-redis.yaml, with local addresses, and returns Envoy's.
func (r *release) startEnvoy(redisAddress string) string {
	t, port := r.t, testenv.FreePort(r.t)
	pairs := []string{"6390", fmt.Sprint(port), "10.0.0.9, port_value: 6379", strings.Replace(redisAddress, ":", ", port_value: ", 1)}
	for i, pod := range r.pods {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d, port_value: 6380", i+1), fmt.Sprint("127.0.0.1, port_value: ", pod.standalonePort))
	}
	path, config := filepath.Join(t.TempDir(), "envoy.yaml"), strings.NewReplacer(pairs...).Replace(harness.ReadText(t, "../../deploy/envoy-redis.yaml"))
	if strings.Contains(config, "10.0.0.") {
		t.Fatal("the file has an address that the test does not replace")
	}
	harness.WriteText(t, path, config)
	envoy := testenv.Command(os.Getenv("CELLSERVER_ENVOY"), "-c", path, "--disable-hot-restart", "--concurrency", "1", "--log-level", "error")
	envoy.Env, envoy.Stderr = []string{"CELLSERVER_PASSWORD=" + r.password}, t.Output()
	if err := envoy.Start(); err != nil {
		t.Fatal("CELLSERVER_ENVOY does not name an Envoy binary: ", err)
	}
	t.Cleanup(func() { _, _ = envoy.Process.Kill(), envoy.Wait() })
	return testenv.Address(port)
}

func TestEnvoySharesAddressWithRedis(t *testing.T) {
	t.Parallel()
	ctx, r, other := t.Context(), renderChart(t).install(), realredis.Start(t)
	client := redis.NewClient(&redis.Options{Addr: r.startEnvoy(other.Address), MaxRetries: -1, ReadTimeout: harness.Patience})
	defer client.Close()
	const keys = 20 // so that each node has some
	round := func(used int64) {
		t.Helper()
		for i := range keys {
			var reply []int64
			harness.WaitFor(t, "a decision", func() bool {
				reply, _ = client.Do(ctx, "CL.THROTTLE", fmt.Sprint("rl:", i), 9, 1, 3600).Int64Slice()
				return reply != nil
			})
			if reply[2] != 10-used {
				t.Fatalf("call %d on key %d: %v", used, i, reply)
			}
		}
		if got, err := client.HIncrBy(ctx, "cart", "rounds", 1).Result(); got != used {
			t.Fatalf("the hash has %d: %v", got, err)
		}
	}
	round(1)
	_, replicas := r.awaitRoles(1, 2)
	replicas[0].do("CLUSTER", "FAILOVER")
	round(2)
	r.awaitRoles(1, 2)
	r.spend() // which waits for the replicas
	r.lose(replicas[0])
	round(3)
	if got := client.Del(ctx, "rl:0", "cart").Val(); got != 2 {
		t.Errorf("DEL on both servers: %d", got)
	}
}
