package deploy_test

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

type composeService struct {
	Entrypoint, Command []string
	Environment         map[string]string
}

// composeServer returns a Compose file's server, or its first node.
func composeServer(t *testing.T, file string) *composeService {
	var project struct{ Services map[string]*composeService }
	if err := yaml.Unmarshal([]byte(deployed(t, file)), &project); err != nil {
		t.Fatal(err)
	}
	return cmp.Or(project.Services["cellserver"], project.Services["node1"])
}

// composeWords returns the command of a Compose file's server. It gives the image that server's
// variables and its folder of policies.
func composeWords(i *imageRoot, file, password string) (words []string) {
	i.addShell()
	server := composeServer(i.t, file)
	variable := func(reference string) string {
		name, _, _ := strings.Cut(reference, ":?")
		return map[string]string{"$": "$", "PASSWORD": password}[name]
	}
	for name, value := range server.Environment {
		i.env = append(i.env, name+"="+os.Expand(value, variable))
	}
	for _, word := range slices.Concat(server.Entrypoint, server.Command) {
		words = append(words, os.Expand(word, variable))
	}
	if slices.Contains(words, "--policy-file") {
		folder := submatch(i.t, `source: "\$\{POLICIES:-\.\}", target: (\S+),`, deployed(i.t, file))
		i.addFile(folder+"/policies.conf", deployed(i.t, "policies.conf"))
	}
	return words
}

func TestComposeHidesThePassword(t *testing.T) {
	t.Parallel()
	const password = `-n secret "$HOME" 'ä' \n %s *`
	for _, file := range []string{"compose.yaml", "compose-cellgate.yaml", "compose-cluster.yaml"} {
		t.Run(file, func(t *testing.T) {
			s := newService(t)
			words := append(composeWords(s.imageRoot, file, password), "--bind", "127.0.0.1", "--cluster-nodes", "", "--standalone-port", "0",
				"--cluster-announce-hostname", "localhost")
			s.up(s.command(words...))
			if shown := harness.ReadText(t, fmt.Sprintf("/proc/%d/cmdline", s.server.Process.Pid)); strings.Contains(shown, "secret") {
				t.Errorf("ps shows %q", shown)
			}
			if with, without := s.client(password).Ping(t.Context()).Err(), s.client("").Ping(t.Context()).Err(); with != nil || without == nil {
				t.Errorf("with the password: %v; without: %v", with, without)
			}
			s.stop()
		})
	}
}

// TestComposeBuildsEachImageOnce: Compose builds services at once, and Docker can refuse a second image of
// one name. No service may look for that name in a registry.
func TestComposeBuildsEachImageOnce(t *testing.T) {
	for _, file := range []string{"compose.yaml", "compose-cellgate.yaml", "compose-cluster.yaml"} {
		var project struct{ Services map[string]map[string]any }
		if err := yaml.Unmarshal([]byte(deployed(t, file)), &project); err != nil {
			t.Fatal(err)
		}
		builds := map[any]int{}
		for _, service := range project.Services {
			if service["build"] != nil {
				builds[service["image"]]++
			}
		}
		for name, service := range project.Services {
			image := fmt.Sprint(service["image"])
			policy := "never"
			if service["build"] != nil {
				policy = "build"
			}
			if strings.HasPrefix(image, "cell") && (builds[image] != 1 || service["pull_policy"] != policy) {
				t.Errorf("%s: %s is built %d times, and %s has pull_policy %v; want once, and %s",
					file, image, builds[image], name, service["pull_policy"], policy)
			}
		}
	}
}
