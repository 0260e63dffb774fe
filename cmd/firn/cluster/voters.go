package cluster

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// voterChange is the result of `cluster add-voter` and `cluster remove-voter`.
type voterChange struct {
	Node   int32  `json:"node"`
	Status string `json:"status"` // joining or removed
}

func (c *voterChange) WriteText(w io.Writer) error {
	text := "Node %d is no longer a voter\n"
	if c.Status == roleJoining {
		text = "Node %d will become a voter once it has caught up: see firn cluster status\n"
	}
	_, err := fmt.Fprintf(w, text, c.Node)
	return err
}

func addVoterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-voter ID@HOST:PORT",
		Short: "Add a voter to the controller quorum",
		Long: "Add a voter to the controller quorum. ID is its node.id, and HOST:PORT the address of its controller\n" +
			"listener. The node may start later: it votes once it has caught up.\n\n" +
			"A cluster is available while a majority of its voters are up, so use three or five voters. Add a new\n" +
			"voter before you remove an old one.",
		Example: "  firn cluster add-voter 4@kafka-4:9093",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*voterChange, error) {
		request, err := parseVoter(args[0])
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		response, err := request.RequestWith(client.Ctx, client)
		if err == nil {
			err = cli.ResponseError(response.ErrorCode, response.ErrorMessage)
		}
		if err != nil {
			return nil, fmt.Errorf("add voter %d: %w", request.VoterID, err)
		}
		return &voterChange{Node: request.VoterID, Status: roleJoining}, nil
	})
}

// parseVoter builds a request from ID@HOST:PORT. The request does not wait for the node to join.
func parseVoter(text string) (*kmsg.AddRaftVoterRequest, error) {
	number, address, found := strings.Cut(text, "@")
	id, idErr := strconv.ParseInt(number, 10, 32)
	host, portText, addressErr := net.SplitHostPort(address)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	if err := errors.Join(idErr, addressErr, portErr); !found || err != nil || id < 0 || host == "" || port == 0 {
		return nil, fmt.Errorf("%q is not ID@HOST:PORT, such as 4@kafka-4:9093", text)
	}
	request := kmsg.NewPtrAddRaftVoterRequest()
	request.VoterID, request.AckWhenCommitted = int32(id), false
	request.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: host, Port: uint16(port)}}
	return request, nil
}

func removeVoterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-voter ID",
		Short: "Remove a voter from the controller quorum",
		Long: "Remove a voter from the controller quorum. ID is its node.id. The node does not rejoin, regardless\n" +
			"of its settings, until you add it again. If it is also a broker, it keeps serving clients.",
		Example: "  firn cluster remove-voter 1",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*voterChange, error) {
		id, err := strconv.ParseInt(args[0], 10, 32)
		if err != nil || id < 0 {
			return nil, cli.UsageError(cmd, fmt.Errorf("%q is not a node id", args[0]))
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		if err := removeVoter(client, int32(id)); err != nil {
			return nil, fmt.Errorf("remove voter %d: %w", id, err)
		}
		return &voterChange{Node: int32(id), Status: "removed"}, nil
	})
}

func removeVoter(client *cli.Session, id int32) error {
	quorum, err := describeQuorum(client)
	if err != nil {
		return err
	}
	request := kmsg.NewPtrRemoveRaftVoterRequest()
	request.VoterID = id
	partition := &quorum.Topics[0].Partitions[0]
	found := false
	for _, replica := range append(partition.CurrentVoters, partition.Observers...) {
		if replica.ReplicaID == id {
			request.VoterDirectoryID, found = replica.ReplicaDirectoryID, true
		}
	}
	if !found {
		return errors.New("the cluster has no such node: see firn cluster status")
	}
	response, err := request.RequestWith(client.Ctx, client)
	if err != nil {
		return err
	}
	return cli.ResponseError(response.ErrorCode, response.ErrorMessage)
}

// directoryText formats a metadata directory id as Kafka's tools do. It returns "" for the zero id.
func directoryText(id [16]byte) string {
	if id == [16]byte{} {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}
