package cluster

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// The roles of a node in the metadata quorum.
const (
	roleLeader   = "leader"
	roleVoter    = "voter"
	roleJoining  = "joining" // a future voter that has not caught up yet
	roleObserver = "observer"
)

// clusterStatus is the metadata quorum, as `cluster status` shows it.
type clusterStatus struct {
	ClusterID     string       `json:"cluster_id"`
	Leader        *int32       `json:"leader"` // null if the quorum has no leader
	LeaderEpoch   int32        `json:"leader_epoch"`
	HighWatermark int64        `json:"high_watermark"`
	Nodes         []nodeStatus `json:"nodes"`

	now time.Time
}

type nodeStatus struct {
	ID           int32  `json:"id"`
	Role         string `json:"role"`
	DirectoryID  string `json:"directory_id"`
	Address      string `json:"address"`        // controller listener, if any
	LogEndOffset *int64 `json:"log_end_offset"` // null if unknown
	// The number of metadata log entries by which the node trails the leader; null if unknown.
	Lag          *int64 `json:"lag"`
	LastFetch    *int64 `json:"last_fetch_timestamp"`
	LastCaughtUp *int64 `json:"last_caught_up_timestamp"`
}

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the controller quorum and the metadata lag of each node",
		Long: "Show the leader of the controller quorum, its voters and observers, and the metadata lag of each\n" +
			"node.\n\n" +
			"Roles:\n" +
			"  leader    the active controller: manages topics, settings and brokers\n" +
			"  voter     a majority of the voters must be up\n" +
			"  joining   becomes a voter once it has started and caught up\n" +
			"  observer  replicates the metadata without voting\n\n" +
			"If the quorum has no leader, the command shows the local state of the node that it reached, and\n" +
			"fails.",
		Args: cli.Takes(cobra.NoArgs),
	}
	brokers := cli.AddBrokerFlag(cmd)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, _ []string) (*clusterStatus, error) {
		metadata, err := client.Admin.BrokerMetadata(client.Ctx)
		if err != nil {
			return nil, fmt.Errorf("describe the cluster: %w", cli.BrokerFailure(err))
		}
		quorum, err := describeQuorum(client)
		if quorum == nil {
			return nil, err
		}
		return newStatus(metadata.Cluster, quorum, time.Now()), err
	})
}

func newStatus(clusterID string, quorum *kmsg.DescribeQuorumResponse, now time.Time) *clusterStatus {
	partition := &quorum.Topics[0].Partitions[0]
	status := &clusterStatus{
		ClusterID: clusterID, LeaderEpoch: partition.LeaderEpoch, HighWatermark: partition.HighWatermark,
		Nodes: []nodeStatus{}, now: now,
	}
	if partition.LeaderID >= 0 {
		status.Leader = &partition.LeaderID
	}
	addresses := map[int32]string{}
	for _, node := range quorum.Nodes {
		for _, listener := range node.Listeners {
			addresses[node.NodeID] = net.JoinHostPort(listener.Host, strconv.Itoa(int(listener.Port)))
			break
		}
	}
	end := int64(-1)
	for _, voter := range partition.CurrentVoters {
		if voter.ReplicaID == partition.LeaderID {
			end = voter.LogEndOffset
		}
	}
	for i := range partition.CurrentVoters {
		role := roleVoter
		if partition.CurrentVoters[i].ReplicaID == partition.LeaderID {
			role = roleLeader
		}
		status.add(&partition.CurrentVoters[i], role, addresses, end)
	}
	for i := range partition.Observers {
		role := roleObserver
		if addresses[partition.Observers[i].ReplicaID] != "" {
			role = roleJoining
		}
		status.add(&partition.Observers[i], role, addresses, end)
	}
	return status
}

func (s *clusterStatus) add(
	replica *kmsg.DescribeQuorumResponseTopicPartitionReplicaState, role string, addresses map[int32]string, end int64,
) {
	node := nodeStatus{
		ID: replica.ReplicaID, Role: role, DirectoryID: directoryText(replica.ReplicaDirectoryID),
		Address: addresses[replica.ReplicaID], LogEndOffset: known(replica.LogEndOffset),
		LastFetch: known(replica.LastFetchTimestamp), LastCaughtUp: known(replica.LastCaughtUpTimestamp),
	}
	if end >= 0 && replica.LogEndOffset >= 0 {
		lag := max(0, end-replica.LogEndOffset)
		node.Lag = &lag
	}
	s.Nodes = append(s.Nodes, node)
}

// known returns nil for -1, which means unknown in Kafka's protocol.
func known(value int64) *int64 {
	if value < 0 {
		return nil
	}
	return &value
}

func (s *clusterStatus) WriteText(w io.Writer) error {
	leader := "no leader"
	if s.Leader != nil {
		leader = fmt.Sprintf("leader is node %d", *s.Leader)
	}
	if _, err := fmt.Fprintf(w, "Cluster %s: %s, epoch %d\n\n", s.ClusterID, leader, s.LeaderEpoch); err != nil {
		return err
	}
	rows := make([][]string, 0, len(s.Nodes))
	for _, node := range s.Nodes {
		rows = append(rows, []string{
			cli.Decimal(int64(node.ID)), node.Role, cli.OffsetText(node.Lag), s.ago(node.LastFetch), s.ago(node.LastCaughtUp),
			cli.OrDash(node.Address), cli.OrDash(node.DirectoryID),
		})
	}
	return cli.Table(w, []string{"NODE", "ROLE", "LAG", "LAST FETCH", "CAUGHT UP", "ADDRESS", "DIRECTORY"}, rows)
}

// ago formats the time elapsed since a timestamp in Unix milliseconds, or a dash for nil. A future timestamp, caused by
// clock skew, is shown as "0s ago".
func (s *clusterStatus) ago(timestamp *int64) string {
	if timestamp == nil {
		return "-"
	}
	return max(0, s.now.Sub(time.UnixMilli(*timestamp))).Round(time.Second).String() + " ago"
}
