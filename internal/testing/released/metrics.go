package released

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

var description = regexp.MustCompile(
	`fqName: "((?:kafka|firn)_[^"]*)".*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)

// Metrics returns one line for each firn metric in a registry, with its labels and, if it has series, its type.
func Metrics(t testing.TB, registry *prometheus.Registry) string {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	types := map[string]string{}
	for _, family := range families {
		types[family.GetName()] = " " + strings.ToLower(family.GetType().String())
	}
	descriptions := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptions)
		registry.Describe(descriptions)
	}()
	var lines []string
	for one := range descriptions {
		if found := description.FindStringSubmatch(one.String()); found != nil {
			line := found[1] + types[found[1]]
			if labels := strings.Trim(found[2]+","+found[3], ","); labels != "" {
				line += " {" + labels + "}"
			}
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n") + "\n"
}
