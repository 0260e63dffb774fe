package settings

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// TestAChangeLeavesTheBrokerReachable: what is set together must let some client in, and pools change in steps.
func TestAChangeLeavesTheBrokerReachable(t *testing.T) {
	const (
		perIP, overrides = "max.connections.per.ip", "max.connections.per.ip.overrides"
		readers          = "remote.log.reader.threads"
	)
	for _, test := range []struct {
		name   string
		before map[string]string
		set    string // the setting that is altered
		value  string // "" takes it back
		want   string
	}{
		{"no connection for anybody", nil, perIP, "0", "lock out every client"},
		{"too few to ask a broker", nil, perIP, "1", "allow at least 2"},
		{"none but for some", map[string]string{overrides: "10.0.0.1:5"}, perIP, "0", ""},
		{"none, and none for those either", map[string]string{overrides: "10.0.0.1:0"}, perIP, "0", "lock out"},
		{"the last exception goes", map[string]string{perIP: "0", overrides: "10.0.0.1:5"}, overrides, "", "lock out"},
		{"the limit goes first", map[string]string{perIP: "0", overrides: "10.0.0.1:5"}, perIP, "", ""},
		{"double", nil, readers, "20", ""},
		{"more than double", nil, readers, "21", "so 5 to 20"},
		{"half", nil, readers, "5", ""},
		{"less than half", nil, readers, "4", "change it in steps"},
		{"back to the start, however far", map[string]string{readers: "80"}, readers, "", ""},
		{"another setting while one is wrong", map[string]string{perIP: "0"}, "log.retention.ms", "5", ""},
	} {
		after := map[string]string{}
		for name, value := range test.before {
			after[name] = value
		}
		after[test.set] = test.value
		if test.value == "" {
			delete(after, test.set)
		}
		err := CheckBrokerEffect(test.set, test.value != "", BrokerLayers{Dynamic: test.before}.Lookup,
			BrokerLayers{Dynamic: after}.Lookup)
		if test.want == "" && err != nil ||
			test.want != "" && (kafka.CodeOf(err) != kafka.InvalidRequest || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}
