package deploy_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// A chartObject has the fields of Kubernetes objects that the tests read.
type chartObject struct {
	Kind     string
	Metadata struct {
		Name        string
		Annotations map[string]string
	}
	Data map[string]string
	Spec struct {
		Replicas int
		Template struct {
			Metadata struct{ Annotations map[string]string }
			Spec     struct {
				Containers []chartContainer
				Volumes    []struct {
					ConfigMap struct{ Name string } `yaml:"configMap"`
				}
			}
		}
	}
}

type chartContainer struct {
	Name    string
	Command []string
	Env     []struct {
		Name, Value string
		ValueFrom   struct {
			SecretKeyRef struct{ Name, Key string } `yaml:"secretKeyRef"`
			FieldRef     struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
	VolumeMounts []struct {
		MountPath string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	LivenessProbe  chartProbe `yaml:"livenessProbe"`
	ReadinessProbe chartProbe `yaml:"readinessProbe"`
}

type chartProbe struct {
	HTTPGet struct{ Path string } `yaml:"httpGet"`
}

// A chart is what Helm renders for a release named cellserver.
type chart struct {
	t       *testing.T
	objects []chartObject
}

// helmTemplate returns Helm's output, and an error with its complaint. Helm gets no kubeconfig
// unless the arguments name one.
func helmTemplate(t *testing.T, arguments ...string) ([]byte, error) {
	t.Helper()
	helm := testenv.Command(realredis.Tool(t, "helm"), append([]string{"template", "cellserver", "../../deploy/chart"}, arguments...)...)
	var complaint bytes.Buffer
	helm.Env, helm.Stderr = []string{"HOME=" + t.TempDir()}, &complaint
	out, err := helm.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &complaint)
	}
	return out, err
}

func renderChart(t *testing.T, arguments ...string) *chart {
	t.Helper()
	out, err := helmTemplate(t, arguments...)
	c := &chart{t: t}
	for decoder := yaml.NewDecoder(bytes.NewReader(out)); err == nil; {
		var object chartObject
		if err = decoder.Decode(&object); err == nil {
			c.objects = append(c.objects, object)
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return c
}

func (c *chart) find(kind, name string) chartObject {
	c.t.Helper()
	i := slices.IndexFunc(c.objects, func(o chartObject) bool { return o.Kind == kind && o.Metadata.Name == name })
	if i < 0 {
		c.t.Fatalf("the chart has no %s %s", kind, name)
	}
	return c.objects[i]
}

func (c *chart) server() chartContainer {
	return c.find("StatefulSet", "cellserver").Spec.Template.Spec.Containers[0]
}

// chartPassword is what the tests' Secret has for a user. Each part of it means something to a
// command line, a configuration file, a URL or Kubernetes.
func chartPassword(user string) string {
	return `--` + user + ` "a' (b) \c $(POD_IP) ` + awkwardPassword
}

// variables returns a container's environment, as the kubelet makes it.
func (c *chart) variables(container chartContainer, pod string) map[string]string {
	all := map[string]string{}
	for _, v := range container.Env {
		switch from := v.ValueFrom; {
		case from.SecretKeyRef.Key != "":
			if c.find("Secret", from.SecretKeyRef.Name).Data[from.SecretKeyRef.Key] == "" {
				c.t.Fatalf("the Secret lacks %s", from.SecretKeyRef.Key)
			}
			all[v.Name] = chartPassword(from.SecretKeyRef.Key)
		case from.FieldRef.FieldPath != "":
			all[v.Name] = map[string]string{"metadata.name": pod, "status.podIP": "127.0.0.1"}[from.FieldRef.FieldPath]
		default:
			all[v.Name] = c.expand(v.Value, all)
		}
	}
	return all
}

// expand replaces each $(NAME) once, as the kubelet does.
func (c *chart) expand(text string, variables map[string]string) string {
	return regexp.MustCompile(`\$\(\w+\)`).ReplaceAllStringFunc(text, func(reference string) string {
		value := variables[reference[2:len(reference)-1]]
		if value == "" {
			c.t.Fatalf("%s is not set", reference)
		}
		return value
	})
}

func (c *chart) command(container chartContainer, pod string) (words []string) {
	for _, word := range container.Command {
		words = append(words, c.expand(word, c.variables(container, pod)))
	}
	return words
}

// mount writes the files of a ConfigMap to a new directory. In them, the paths and addresses of a pod
// become local ones, and so do the pairs of old and new texts.
func (c *chart) mount(configMap string, pairs ...string) (dir string) {
	dir = c.t.TempDir()
	durable, err := filepath.Abs("../../deploy/durable.conf")
	if err != nil {
		c.t.Fatal(err)
	}
	local := strings.NewReplacer(append(pairs, "/etc/durable.conf", durable, "/etc/cellserver", dir,
		"dir /data", "dir "+c.t.TempDir(), "* -::*", "127.0.0.1")...)
	for name, content := range c.find("ConfigMap", configMap).Data {
		harness.WriteText(c.t, filepath.Join(dir, name), local.Replace(content))
	}
	return dir
}

// A release is the servers of a chart as processes. They all have the name localhost, and differ in
// their ports.
type release struct {
	*fleet
	chart     *chart
	configDir string
	pods      []*managedNode // by ordinal, whether or not they run
}

// schedule prepares the pods, and starts none.
func (c *chart) schedule() *release {
	r := &release{fleet: newFleet(c.t), chart: c}
	r.password = chartPassword("admin")
	var names []string
	for i := range c.find("StatefulSet", "cellserver").Spec.Replicas {
		pod := &managedNode{fleet: r.fleet, dir: c.t.TempDir(), port: testenv.FreePort(c.t)}
		names = append(names, podName(i)+":6379", fmt.Sprint("localhost:", pod.port))
		r.pods = append(r.pods, pod)
	}
	r.configDir = c.mount("cellserver", names...)
	for i, pod := range r.pods {
		local := strings.NewReplacer("/etc/cellserver", r.configDir, podName(i), "localhost")
		for _, word := range c.command(c.server(), fmt.Sprint("cellserver-", i))[1:] {
			pod.arguments = append(pod.arguments, local.Replace(word))
		}
		metrics := testenv.FreePort(c.t)
		pod.httpURL = "http://" + testenv.Address(metrics)
		pod.arguments = append(pod.arguments, "--port", fmt.Sprint(pod.port), "--metrics-port", fmt.Sprint(metrics), "--dir", pod.dir)
	}
	return r
}

// podName returns the name that the StatefulSet's Service gives a pod.
func podName(ordinal int) string {
	return fmt.Sprintf("cellserver-%d.cellserver-pods.default.svc", ordinal)
}

func (c *chart) install() *release {
	r := c.schedule()
	r.start(r.pods...)
	return r
}

// start starts pods, and waits until they pass their probes.
func (r *release) start(pods ...*managedNode) {
	r.t.Helper()
	for _, pod := range pods {
		pod.start()
	}
	for _, pod := range pods {
		isFine(r.t, pod.httpURL+r.chart.server().LivenessProbe.HTTPGet.Path)
		isFine(r.t, pod.httpURL+r.chart.server().ReadinessProbe.HTTPGet.Path)
	}
}

// awaitNotReady waits until a pod fails its readiness probe for a reason.
func (r *release) awaitNotReady(pod *managedNode, reason string) {
	r.t.Helper()
	harness.WaitFor(r.t, "the pod is not ready because "+reason, func() bool {
		status, reply := harness.AskGate("GET", pod.httpURL+r.chart.server().ReadinessProbe.HTTPGet.Path, "")
		return status == http.StatusServiceUnavailable && strings.Contains(reply, reason)
	})
}

// loseVolume kills a pod and empties its directory.
func (r *release) loseVolume(pod *managedNode) {
	r.lose(pod)
	if err := errors.Join(os.RemoveAll(pod.dir), os.Mkdir(pod.dir, 0o700)); err != nil {
		r.t.Fatal(err)
	}
}
