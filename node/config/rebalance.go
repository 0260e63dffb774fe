package config

import (
	"fmt"

	"github.com/firnlog/firn/cluster/rebalance"
	"github.com/firnlog/firn/internal/settings"
)

// RebalanceConfig holds firn.rebalance and its related settings.
type RebalanceConfig = rebalance.Config

func rebalanceRows(c *Config) []row {
	return []row{
		{"firn.rebalance", into(&c.Rebalance.On, settings.ParseBool)},
		{"firn.rebalance.replace.after.ms", into(&c.Rebalance.ReplaceAfter, orNever)},
		{"firn.rebalance.quiet.ms", into(&c.Rebalance.Quiet, milliseconds)},
		{"firn.rebalance.max.bytes.per.second", into(&c.Rebalance.BytesPerSecond, rate)},
	}
}

// rejectDynamicOnly rejects static values of settings that can only be set dynamically.
func (r *reader) rejectDynamicOnly() {
	for _, name := range []string{settings.CordonedBrokers, settings.ReassignNote} {
		if r.text(name) != "" {
			r.fail(fmt.Errorf("%s is managed by firn broker drain and firn reassign while the cluster runs: remove it from "+
				"the node's configuration", name))
		}
	}
	if paused, _ := settings.ParseBool(r.text(settings.ExportPaused)); paused {
		r.fail(fmt.Errorf("%[1]s can be set only while the cluster runs: remove it from the node's configuration, and "+
			"use `firn restore --drill` or `firn broker config -c %[1]s=true`", settings.ExportPaused))
	}
}
