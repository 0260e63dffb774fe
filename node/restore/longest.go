package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/node/base"
)

// MetadataLog describes where the metadata log of another surviving node ends.
type MetadataLog struct {
	Node     int32  `json:"node"`
	Source   string `json:"source"`   // the node's address or metadata directory; "" if neither is known
	Position string `json:"position"` // TERM:INDEX; "" if it is not known
	Reason   string `json:"reason"`   // why the position is not known
}

// otherLogs returns the metadata log positions of the other surviving nodes, sorted by node id. It reads them from
// options.Directories, and queries the remaining nodes over the network.
func otherLogs(
	ctx context.Context, left *metastore.Recovery, files base.Options, options RecoverOptions,
) ([]metastore.OtherLog, error) {
	var logs []metastore.OtherLog
	except := slices.Clone(options.Lost)
	for _, dir := range options.Directories {
		log, other, err := base.ReadOtherLog(files, dir, left.Image().ClusterID)
		if err != nil {
			return nil, err
		}
		if other {
			logs, except = append(logs, log), append(except, log.Node)
		}
	}
	logs = append(logs, left.OtherLogs(ctx, except)...)
	slices.SortStableFunc(logs, func(a, b metastore.OtherLog) int { return cmp.Compare(a.Node, b.Node) })
	return logs, nil
}

// judgeLogs adds the other nodes' metadata log positions to the report. It returns an error if any of them is ahead of
// own, this node's position.
func (r *RecoverReport) judgeLogs(own metastore.Position, logs []metastore.OtherLog) error {
	longest := own
	r.Longest, r.Logs = r.Node, make([]MetadataLog, len(logs))
	for i, log := range logs {
		r.Logs[i] = MetadataLog{Node: int32(log.Node), Source: log.Source}
		if log.Err != nil {
			r.Logs[i].Reason = log.Err.Error()
			continue
		}
		r.Logs[i].Position = log.Position.String()
		if log.Position.Compare(longest) > 0 {
			r.Longest, longest = int32(log.Node), log.Position
		}
	}
	if longest == own {
		return nil
	}
	return fmt.Errorf("node %d has the longest metadata log, up to %s, and this node's ends at %s: recover node %d",
		r.Longest, longest, own, r.Longest)
}
