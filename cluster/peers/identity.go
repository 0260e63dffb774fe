package peers

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/tagged"
)

// identifyTimeout limits the request that checks the cluster id and broker id on a new connection. A broker answers it
// from memory.
const identifyTimeout = 5 * time.Second

// target is the process at the other end of a connection. The address alone does not identify it: a broker may restart
// on another machine under the same host name.
type target struct {
	broker      kafka.BrokerID
	incarnation kafka.UUID
	address     string
}

// dial connects to a broker, and verifies the peer's cluster id and broker id. The check is needed because a stale DNS
// entry may point to an IP address that now belongs to another broker.
func (c *Client) dial(ctx context.Context, to target) (net.Conn, error) {
	dialling, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := c.options.Network.Dial(dialling, to.address)
	if err != nil {
		return nil, err
	}
	if err = c.identify(ctx, c.newLine(socket, to, maxResponseBytes)); err == nil {
		err = socket.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	return socket, nil
}

func (c *Client) newLine(socket net.Conn, to target, maxResponseBytes int64) *Line {
	return &Line{
		maxResponseBytes: maxResponseBytes, client: c, target: to, socket: socket, from: bufio.NewReader(socket),
		nudged: make(chan error, 1),
	}
}

func (c *Client) identify(ctx context.Context, line *Line) error {
	request := kmsg.NewPtrDescribeClusterRequest()
	tagged.Ask(&request.UnknownTags)
	response, err := line.Send(ctx, context.Background(), request, identifyTimeout)
	if err != nil {
		return err
	}
	described := response.(*kmsg.DescribeClusterResponse)
	if described.ClusterID != c.options.Image().ClusterID.String() {
		return line.reached(fmt.Sprintf("a broker of cluster %.40q", described.ClusterID))
	}
	status, found := tagged.StatusIn(described)
	switch {
	case !found:
		return line.reached("a broker that does not report its id")
	case status.Broker != line.target.broker:
		return line.reached(fmt.Sprint("broker ", status.Broker))
	}
	return nil
}

// reached returns the error for a connection that has reached the wrong broker or cluster.
func (l *Line) reached(other string) error {
	return fmt.Errorf("%w: %s (%s) is %s", rpc.ErrWrongBroker, l.target.address, l.socket.RemoteAddr(), other)
}
