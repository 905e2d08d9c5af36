package deploy_test

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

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
			if strings.HasPrefix(image, "cell") && (builds[image] != 1 || service["pull_policy"] != "never") {
				t.Errorf("%s: %s is built %d times, and %s has pull_policy %v; want once, and never",
					file, image, builds[image], name, service["pull_policy"])
			}
		}
	}
}
