package metastore

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/controller"
)

// CheckLevel tells whether all other nodes that follow the metadata log know a level of a feature, by what they have
// reported to this one, which must lead. A broker that is silent is left to its registration. A node that is a
// controller only has none: it must have been heard from.
func (s *Store) CheckLevel(name string, level int16) error {
	running := s.raft.Load()
	if s.options.Cluster == nil || running == nil {
		return nil
	}
	if !s.leads.Load() {
		return ErrNotLeader
	}
	raised, reports := s.Latest().WithFeatureLevel(name, level), s.members.latest()
	for _, server := range servers(running.GetConfiguration().Configuration()) {
		report, heard := reports[server.Directory]
		_, registered := raised.Broker(server.ID)
		switch {
		case server.ID == s.options.NodeID:
		case heard && time.Since(report.at) < silentAfter:
			if controller.CheckFeatures(raised, server.ID, report.features) != nil {
				return fmt.Errorf("node %d does not know it: start a newer release there: %w", server.ID,
					kafka.InvalidUpdateVersion)
			}
		case !registered:
			return fmt.Errorf("node %d is a controller that has not said lately which levels it knows: start it, or take it "+
				"out with `firn cluster remove-voter`: %w", server.ID, kafka.InvalidUpdateVersion)
		}
	}
	return nil
}
