package config

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/settings"
)

// RebalanceConfig is firn.rebalance with its companions.
type RebalanceConfig struct {
	On bool
	// ReplaceAfter is how long a broker may be away before others get its replicas.
	ReplaceAfter time.Duration
	// Quiet is how long nothing must have happened before partitions move, and the time between two looks at the load.
	Quiet time.Duration
	// BytesPerSecond is what each broker sends, and fetches, for the moves; 0 is no limit.
	BytesPerSecond int64
}

func rebalanceRows(c *Config) []row {
	return []row{
		{"firn.rebalance", into(&c.Rebalance.On, settings.ParseBool)},
		{"firn.rebalance.replace.after.ms", into(&c.Rebalance.ReplaceAfter, orNever)},
		{"firn.rebalance.quiet.ms", into(&c.Rebalance.Quiet, milliseconds)},
		{"firn.rebalance.max.bytes.per.second", into(&c.Rebalance.BytesPerSecond, rate)},
	}
}

// refuseThoseOfTheCluster keeps a node from starting with a setting that only acts in the metadata.
func (r *reader) refuseThoseOfTheCluster() {
	for _, name := range []string{settings.CordonedBrokers, settings.ReassignNote} {
		if r.text(name) != "" {
			r.fail(fmt.Errorf("%s is kept by firn broker drain and firn reassign while the cluster runs: "+
				"take it out of the node's configuration", name))
		}
	}
}
