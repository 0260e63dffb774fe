package settings

import "testing"

func TestAllNodesUseOneBackupInterval(t *testing.T) {
	set := func(value string) map[string]string {
		if value == "" {
			return nil
		}
		return map[string]string{BackupIntervalMs: value}
	}
	for name, test := range map[string]struct {
		static                [3]string // of a dedicated controller and two brokers
		dynamic, ofOne, wants string
	}{
		"unset":                 {wants: "0"},
		"only on the brokers":   {static: [3]string{"", "5000", "5000"}, wants: "5000"},
		"only on a controller":  {static: [3]string{"5000", "", ""}, wants: "5000"},
		"0 on a controller":     {static: [3]string{"0", "", "5000"}, wants: "5000"},
		"several intervals":     {static: [3]string{"30000", "2000", "0"}, wants: "2000"},
		"a dynamic 0":           {static: [3]string{"5000", "5000", ""}, dynamic: "0", wants: "0"},
		"a dynamic 0 on one":    {static: [3]string{"5000", "5000", ""}, ofOne: "0", wants: "0"},
		"a dynamic interval":    {static: [3]string{"0", "1000", ""}, dynamic: "9000", wants: "9000"},
		"dynamic on one broker": {ofOne: "9000", wants: "9000"},
	} {
		cluster := Cluster{DynamicDefault: set(test.dynamic)}
		for i, value := range test.static {
			static := BrokerLayers{Dynamic: set(value)}.Lookup
			cluster.Nodes = append(cluster.Nodes, Node{ID: int32(i), Static: Publish(static, i > 0)})
		}
		cluster.Nodes[2].Dynamic = set(test.ofOne)
		joining := cluster
		joining.Nodes = append(joining.Nodes, Node{ID: 3}) // has not published its settings yet
		for _, c := range []Cluster{cluster, joining} {
			for _, n := range cluster.Nodes {
				if got, _ := c.Apply(c.layersOf(n), n.isBroker()).Lookup(BackupIntervalMs); got != test.wants {
					t.Errorf("%s: node %d of %d uses %s, want %s", name, n.ID, len(c.Nodes), got, test.wants)
				}
			}
		}
	}
}
