package registration

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
)

// Quorum carries RPCs to the controller. metastore.Store implements it.
type Quorum interface {
	rpc.Server
	Ask(ctx context.Context, kind byte, question []byte) ([]byte, error)
}

// requestVersion is the format version of a broker's requests to the Registrar, sent as their first byte.
const requestVersion = 1

// Link sends a Member's requests to the Registrar on the current controller. It is unrelated to cluster links.
type Link struct{ quorum Quorum }

var _ Controller = Link{}

// NewLink returns a Link, and registers the RPC handlers of this node's registrar.
func NewLink(quorum Quorum, registrar *Registrar) Link {
	quorum.Serve(rpc.RegisterBroker, registrar.serveRegister)
	quorum.Serve(rpc.Heartbeat, registrar.serveHeartbeat)
	quorum.Serve(rpc.AlterISR, registrar.serveISR)
	quorum.Serve(rpc.ReportLogEnds, registrar.serveLogEnds)
	quorum.Serve(rpc.BrokerStatus, registrar.serveStatus)
	quorum.Serve(rpc.OfflineLogs, registrar.serveOffline)
	return Link{quorum: quorum}
}

// Register implements Controller.
func (l Link) Register(ctx context.Context, r controller.Registration) (int64, error) {
	question := binary.AppendVarint([]byte{requestVersion}, int64(r.ID))
	question = append(question, r.Incarnation[:]...)
	question = command.AppendNullableString(question, r.Rack)
	question = command.AppendEndpoints(question, r.Listeners)
	question = command.AppendUUIDs(question, r.Directories)
	question = command.AppendFeatures(question, r.Features)
	question = append(append(question, r.Boot[:]...), byte(r.Flush))
	question = binary.AppendVarint(question, r.LeftIn)
	answer, err := l.quorum.Ask(ctx, rpc.RegisterBroker, question)
	if err != nil {
		return 0, err
	}
	c := command.NewCursor(answer)
	epoch := c.Int64()
	return epoch, c.Finish()
}

func (r *Registrar) serveRegister(ctx context.Context, _ kafka.BrokerID, question []byte) ([]byte, error) {
	registration, err := parseRequest(question, func(c *command.Cursor) controller.Registration {
		return controller.Registration{
			ID: c.Broker(), Incarnation: c.UUID(), Rack: c.NullableString(), Listeners: c.Endpoints(), Directories: c.UUIDs(),
			Features: c.Features(), Boot: c.UUID(), Flush: command.Flush(c.Uint8()), LeftIn: c.Int64(),
		}
	})
	if err != nil {
		return nil, err
	}
	epoch, err := r.Register(ctx, registration)
	return binary.AppendVarint(nil, epoch), err
}

// Beat implements Controller.
func (l Link) Beat(ctx context.Context, h controller.Heartbeat) error {
	question := binary.AppendVarint([]byte{requestVersion}, int64(h.ID))
	question = binary.AppendVarint(question, h.Epoch)
	question = binary.AppendUvarint(question, h.Index)
	question = append(question, h.Incarnation[:]...)
	_, err := l.quorum.Ask(ctx, rpc.Heartbeat, append(question, byte(h.Phase)))
	return err
}

func (r *Registrar) serveHeartbeat(ctx context.Context, _ kafka.BrokerID, question []byte) ([]byte, error) {
	heartbeat, err := parseRequest(question, func(c *command.Cursor) controller.Heartbeat {
		return controller.Heartbeat{
			ID: c.Broker(), Epoch: c.Int64(), Index: c.Uvarint(), Incarnation: c.UUID(), Phase: controller.Phase(c.Uint8()),
		}
	})
	if err != nil {
		return nil, err
	}
	return nil, r.Beat(ctx, heartbeat)
}

func parseRequest[T any](data []byte, read func(c *command.Cursor) T) (T, error) {
	c := command.NewCursor(data)
	if version := c.Uint8(); version != requestVersion {
		c.Fail(fmt.Sprintf("version %d is not supported by release %s", version, buildinfo.Release))
	}
	question := read(&c)
	if err := c.Finish(); err != nil {
		var none T
		return none, fmt.Errorf("parse a broker's request to the controller: %w", err)
	}
	return question, nil
}
