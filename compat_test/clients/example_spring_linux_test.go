package clients_test

import (
	"net/http"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestSpringBootExample(t *testing.T) { testExample(t, springBootExample()) }

func springBootExample() example {
	return example{
		folder: "spring-boot", addressSetting: "SPRING_DATA_REDIS_CLUSTER_NODES", build: buildSpringBootExample,
		plainSetting: func(port string) string { return "SPRING_DATA_REDIS_PORT=" + port },
		outageStatus: http.StatusOK, timeout: time.Second, warning: "Rate limit not checked",
		proxySetting: "server.tomcat.remoteip.internal-proxies",
		listProxies: func(network string) []string {
			settings := []string{"SERVER_FORWARDHEADERSSTRATEGY=native"}
			if network != "" {
				settings = append(settings, "SERVER_TOMCAT_REMOTEIP_INTERNALPROXIES="+network)
			}
			return settings
		},
	}
}

// buildSpringBootExample does without Maven, whose plugins would have to be downloaded.
func buildSpringBootExample(t *testing.T, folder string) launcher {
	libraries := filepath.Join(installedFor(t, "spring", filepath.Join(folder, "pom.xml"), "javac"), "lib", "*")
	if err := testenv.RunIn(folder, "javac", "-d", "classes", "-cp", libraries, "src/main/java/com/example/demo/DemoApplication.java"); err != nil {
		t.Fatal(err)
	}
	classPath := folder + "/classes:" + folder + "/src/main/resources:" + libraries
	return func(l launch) []string {
		return l.exporting(
			"java", "-XX:TieredStopAtLevel=1", "-cp", classPath, "com.example.demo.DemoApplication",
			"--server.address="+l.host, "--server.port="+strconv.Itoa(l.port),
			"--spring.main.cloud-platform=kubernetes", // where Spring Boot trusts X-Forwarded-For by default
		)
	}
}
