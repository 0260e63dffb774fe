package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
)

// autoJoinBackoff is the wait before a controller tries again to become a voter.
const autoJoinBackoff = 5 * time.Second

// autoJoin adds this controller to the voters. It does so once per start, so a controller that is removed while it runs
// does not rejoin. The controller gets its vote when it has caught up.
func autoJoin(ctx context.Context, b *base.Base) error {
	for {
		err := addOwnVote(ctx, b)
		if err == nil || errors.Is(err, kafka.DuplicateVoter) {
			break
		}
		if ctx.Err() == nil {
			b.Logger.Warn("failed to add this controller to the voters, retrying", "err", err)
		}
		if retry.Sleep(ctx, autoJoinBackoff) != nil {
			return nil
		}
	}
	<-ctx.Done()
	return nil
}

func addOwnVote(ctx context.Context, b *base.Base) error {
	if len(b.Meta.Image().Voters) == 0 { // otherwise this node's own settings would define the voters
		return errors.New("the metadata has no voters yet")
	}
	listener := b.Config.Quorum.Listener
	own, err := listener.Endpoint(listenAddress(listener.Address), func() (string, error) { return machineName(ctx) })
	if err != nil {
		return err
	}
	if err := b.Meta.AddVoter(ctx, b.Config.NodeID, own.String(), 0); err != nil {
		return fmt.Errorf("add a voter at %s: %w", own, err)
	}
	b.Logger.Info("added this controller to the voters", "address", own.String())
	return nil
}

// listenAddress adapts a configured HOST:PORT to net.Addr.
type listenAddress string

func (listenAddress) Network() string  { return "tcp" }
func (a listenAddress) String() string { return string(a) }

// machineName returns the host name under which other machines can reach this one.
func machineName(ctx context.Context) (string, error) {
	name, err := os.Hostname()
	if err != nil {
		return "", err
	}
	return config.MachineName(ctx, name, net.DefaultResolver)
}
