package metastore

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/quorum"
)

// initialLevelKey is the key in raft's stable store under which the node that creates a cluster saves the cluster's
// initial feature level.
const initialLevelKey = "firn.initial.level"

// chooseLevel picks the highest initial feature level that all voters of a new cluster accept. It persists the level,
// because this node does not ask the voters again if it restarts before writing the first commands.
func (s *Store) chooseLevel(responses []quorum.Response) error {
	level := s.options.Cluster.InitialLevel
	for _, response := range responses {
		level = min(level, response.Status.Level)
	}
	return s.stable.SetUint64([]byte(initialLevelKey), uint64(level))
}

// chosenLevel returns the feature level that chooseLevel stored, or 0 if there is none.
func (s *Store) chosenLevel() (int16, error) {
	level, err := s.stable.GetUint64([]byte(initialLevelKey))
	return int16(level), err
}

// FirstCommands returns the commands that start a new cluster. InitCluster, which sets the cluster id, comes last.
func FirstCommands(id kafka.UUID, level int16) []command.Command {
	commands := []command.Command{FirstProducerID()}
	if level > 0 {
		commands = append(commands, command.SetFeatureLevel{Name: command.Feature, Level: level})
	}
	return append(commands, command.InitCluster{ClusterID: id})
}

// CheckLevel returns an error unless all other nodes that replicate the metadata log support a feature level, according
// to their reports to this node, which must be the leader. A broker without a recent report is skipped, because the
// levels in its registration are checked separately. A controller-only node has no registration, so it must have
// reported.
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
				return fmt.Errorf("node %d does not support it: upgrade that node: %w", server.ID,
					kafka.InvalidUpdateVersion)
			}
		case !registered:
			return fmt.Errorf("controller %d has not recently reported its supported levels: start it, or remove it with "+
				"`firn cluster remove-voter`: %w", server.ID, kafka.InvalidUpdateVersion)
		}
	}
	return nil
}
