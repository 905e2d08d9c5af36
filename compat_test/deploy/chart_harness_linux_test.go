package deploy_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A chartObject has the fields of Kubernetes objects that the tests read.
type chartObject struct {
	whole map[string]any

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
			Spec     chartPod
		}
	}
}

type chartPod struct {
	Containers []chartContainer
	Volumes    []struct {
		Name      string
		ConfigMap struct{ Name string } `yaml:"configMap"`
		Secret    secretSource
		Projected struct {
			Sources []struct{ Secret secretSource }
		}
	}
}

type secretSource struct {
	Name       string
	SecretName string `yaml:"secretName"`
	Optional   bool
	Items      []struct{ Key, Path string }
}

// at returns as JSON what an object has at a path of keys and indexes, separated by spaces.
func (o chartObject) at(path string) string {
	var value any = o.whole
	for step := range strings.FieldsSeq(path) {
		fields, _ := value.(map[string]any)
		list, _ := value.([]any)
		value = fields[step]
		if i, err := strconv.Atoi(step); err == nil && i < len(list) {
			value = list[i]
		}
	}
	text, _ := json.Marshal(value) // it has come from YAML with strings as keys
	return string(text)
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
		Name      string
		MountPath string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	LivenessProbe  chartProbe `yaml:"livenessProbe"`
	ReadinessProbe chartProbe `yaml:"readinessProbe"`
}

type chartProbe struct {
	HTTPGet struct{ Path string } `yaml:"httpGet"`
}

const (
	chartDir       = "../../deploy/chart"
	clusterService = "cellserver.default.svc:6379"
)

// A chart is what Helm renders for a release, which is usually named cellserver.
type chart struct {
	t       *testing.T
	objects []chartObject
}

// helmTemplate returns Helm's output, and an error with its complaint. Helm gets no kubeconfig
// unless the arguments name one.
func helmTemplate(t *testing.T, arguments ...string) ([]byte, error) {
	t.Helper()
	return runHelm(t, append([]string{"template", "cellserver", chartDir}, arguments...)...)
}

func runHelm(t *testing.T, arguments ...string) ([]byte, error) {
	t.Helper()
	helm := testenv.Command(realredis.Tool(t, "helm"), arguments...)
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
	return renderRelease(t, "cellserver", chartDir, arguments...)
}

func renderRelease(t *testing.T, name, dir string, arguments ...string) *chart {
	t.Helper()
	out, err := runHelm(t, append([]string{"template", name, dir}, arguments...)...)
	c := &chart{t: t}
	for decoder := yaml.NewDecoder(bytes.NewReader(out)); err == nil; {
		var object chartObject
		var node yaml.Node
		if err = decoder.Decode(&node); err == nil {
			err = errors.Join(node.Decode(&object), node.Decode(&object.whole))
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

	secrets   map[string]map[string]string // by name and key
	secretDir string                       // has the servers' volumes of them
}

// schedule prepares the pods, and starts none.
func (c *chart) schedule() *release {
	r := &release{fleet: newFleet(c.t), secrets: map[string]map[string]string{"cellserver": {}}, secretDir: c.t.TempDir()}
	r.password = chartPassword("admin")
	for key := range c.find("Secret", "cellserver").Data {
		r.secrets["cellserver"][key] = chartPassword(key)
	}
	r.apply(c)
	return r
}

// apply gives the pods the files and arguments of a revision, for their next start.
func (r *release) apply(c *chart) {
	r.chart = c
	var names []string
	for i := range c.find("StatefulSet", "cellserver").Spec.Replicas {
		if i == len(r.pods) {
			r.pods = append(r.pods, &managedNode{
				fleet: r.fleet, dir: c.t.TempDir(), port: testenv.FreePort(c.t), standalonePort: testenv.FreePort(c.t),
				httpURL: "http://" + testenv.Address(testenv.FreePort(c.t)),
			})
		}
		names = append(names, podName(i)+":6379", fmt.Sprint("localhost:", r.pods[i].port))
	}
	r.configDir = c.mount("cellserver", names...)
	mounts := r.updateSecrets()
	for i, pod := range r.pods {
		local := strings.NewReplacer(append(mounts, "/etc/cellserver", r.configDir, podName(i), "localhost",
			"6379", fmt.Sprint(pod.port), "6380", fmt.Sprint(pod.standalonePort))...)
		pod.arguments = nil
		for _, word := range c.command(c.server(), fmt.Sprint("cellserver-", i))[1:] {
			pod.arguments = append(pod.arguments, local.Replace(word))
		}
		metrics := strings.TrimPrefix(pod.httpURL, "http://127.0.0.1:")
		pod.arguments = slices.Insert(pod.arguments, 1, "--port", fmt.Sprint(pod.port), "--metrics-port", metrics, "--dir", pod.dir)
	}
}

// updateSecrets is mountSecrets for the servers.
func (r *release) updateSecrets() []string {
	return r.mountSecrets(r.chart.find("StatefulSet", "cellserver").Spec.Template.Spec, r.secretDir)
}

// mountSecrets writes or updates a pod's volumes of Secrets below a directory. It returns pairs of
// their paths in the container and here.
func (r *release) mountSecrets(pod chartPod, dir string) (pairs []string) {
	for _, volume := range pod.Volumes {
		files := map[string]string{}
		for _, source := range append(volume.Projected.Sources, struct{ Secret secretSource }{volume.Secret}) {
			for _, item := range source.Secret.Items {
				if content, ok := r.secrets[source.Secret.Name+source.Secret.SecretName][item.Key]; ok {
					files[item.Path] = content
				} else if !source.Secret.Optional {
					r.t.Fatalf("the volume %s lacks %s", volume.Name, item.Key)
				}
			}
		}
		for _, mount := range pod.Containers[0].VolumeMounts {
			if mount.Name == volume.Name && len(files) > 0 {
				writeVolume(r.t, dir+mount.MountPath, files)
				pairs = append(pairs, mount.MountPath, dir+mount.MountPath)
			}
		}
	}
	return pairs
}

// writeVolume replaces all files at once, as the kubelet does: each is a link through the link ..data.
func writeVolume(t *testing.T, dir string, files map[string]string) {
	version := t.TempDir()
	for name, content := range files {
		harness.WriteText(t, filepath.Join(version, name), content)
	}
	err := errors.Join(os.MkdirAll(dir, 0o700), os.Symlink(version, dir+"/..new"), os.Rename(dir+"/..new", dir+"/..data"))
	links, _ := filepath.Glob(dir + "/[^.]*") // the pattern is valid
	for name := range files {
		if link := filepath.Join(dir, name); !slices.Contains(links, link) {
			err = errors.Join(err, os.Symlink("..data/"+name, link))
		}
	}
	for _, link := range links {
		if _, stays := files[filepath.Base(link)]; !stays {
			err = errors.Join(err, os.Remove(link))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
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

// loseVolume kills a pod and empties its directory.
func (r *release) loseVolume(pod *managedNode) {
	r.lose(pod)
	if err := errors.Join(os.RemoveAll(pod.dir), os.Mkdir(pod.dir, 0o700)); err != nil {
		r.t.Fatal(err)
	}
}
