package clients_test

import (
	"net/http"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestSpringBootExample(t *testing.T) { testExample(t, springBootExample()) }

func springBootExample() example {
	return example{
		page: "spring-boot.md", blocks: 3, build: buildSpringBootExample,
		outageStatus: http.StatusOK, timeout: time.Second, warning: "Rate limit not checked",
	}
}

func buildSpringBootExample(t *testing.T, blocks []string) launcher {
	libraries := filepath.Join(installedFor(t, "spring", "pom.xml", "javac"), "lib", "*")
	wantPinned(t, "spring/pom.xml", blocks[0])
	folder := t.TempDir()
	harness.WriteText(t, filepath.Join(folder, "application.properties"), blocks[1])
	harness.WriteText(t, filepath.Join(folder, "DemoApplication.java"), blocks[2])
	if err := testenv.RunIn(folder, "javac", "-d", ".", "-cp", libraries, "DemoApplication.java"); err != nil {
		t.Fatal(err)
	}
	return func(l launch) []string {
		return l.exporting(
			"java", "-XX:TieredStopAtLevel=1", "-cp", folder+":"+libraries, "com.example.demo.DemoApplication",
			"--server.address="+l.host, "--server.port="+strconv.Itoa(l.port),
			"--spring.main.cloud-platform=kubernetes", // where Spring Boot trusts X-Forwarded-For by default
		)
	}
}
