package gendoc

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// A Desc shows its fields only as text.
var (
	descFields = regexp.MustCompile(`^Desc\{fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*"),.* constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	labelValue = regexp.MustCompile(`="[^"]*"`)
)

// Metrics returns a table of all metrics that a registry can export, even those that have no sample
// yet. It leaves out the standard metrics of Go and of the process.
func Metrics(t testing.TB, registry *prometheus.Registry) string {
	t.Helper()
	descs := make(chan *prometheus.Desc)
	go func() {
		registry.Describe(descs)
		close(descs)
	}()
	var rows [][]string
	for desc := range descs {
		fields := descFields.FindStringSubmatch(desc.String())
		if fields == nil {
			t.Errorf("cannot read %s", desc)
			continue
		}
		name := fields[1]
		if strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_") {
			continue
		}
		if labels := strings.Trim(labelValue.ReplaceAllString(fields[3], "")+","+fields[4], ","); labels != "" {
			name += "{" + labels + "}"
		}
		help, err := strconv.Unquote(fields[2])
		if err != nil {
			t.Errorf("the help of %s: %v", name, err)
		}
		rows = append(rows, []string{Code(name), help})
	}
	slices.SortFunc(rows, slices.Compare)
	return Table([]string{"Metric", "Meaning"}, slices.CompactFunc(rows, slices.Equal))
}
