//go:build integration && long

package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// noteDamage records the damage that the running nodes have found or repaired. Call it before a restart resets their
// metrics. No fault damages a file, so each report is a bug, which a repair would hide from the last verification.
func (s *soak) noteDamage() {
	for i, node := range s.cluster.Nodes {
		note := func(report string) {
			if report = fmt.Sprintf("node %d: %s", i+1, report); !slices.Contains(s.damage, report) {
				s.damage = append(s.damage, report)
				s.logf("damage on %s", report)
			}
		}
		metrics := metricsOf(node, "firn_")
		for _, name := range []string{
			"firn_storage_corrupt_segments_total", "firn_tier_repaired_objects_total", "firn_tier_checkpoint_repairs_total",
		} {
			if !slices.Contains(metrics, name+" 0") {
				note(name + " is not 0")
			}
		}
		for line := range strings.Lines(node.Log()) {
			for _, message := range []string{
				"bucket verification found a problem", "nodes have different metadata", "found a missing or corrupt object",
				"objects of the backup are missing or corrupt",
			} {
				if strings.Contains(line, message) {
					note(strings.TrimSpace(line))
				}
			}
		}
	}
}

func (s *soak) expectNoDamage() {
	if len(s.damage) > 0 {
		s.t.Errorf("the nodes have reported damage:\n%s", strings.Join(s.damage, "\n"))
	}
}

// checkScrubs checks that the disks and the bucket were scrubbed without a request, and then scrubs all disks.
func (s *soak) checkScrubs() {
	s.await("scrub in the background", func(context.Context) (err error) {
		for _, metric := range []string{"firn_storage_scrubbed_bytes_total", "firn_tier_verify_bytes_total"} {
			if !slices.ContainsFunc(s.cluster.Nodes, func(node *Node) bool { return s.gauge(node, metric) > 0 }) {
				err = errors.Join(err, fmt.Errorf("%s is 0 on all nodes", metric))
			}
		}
		return err
	})
	s.run("broker scrub --http")
}
