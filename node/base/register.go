package base

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/node/config"
)

// Registration returns the broker's current registration. It omits failed log directories, so that they get no new
// partitions.
func (b *Base) Registration(listeners []command.Endpoint) (controller.Registration, error) {
	r := controller.Registration{
		ID: b.Config.NodeID, Listeners: listeners, Directories: b.ServingDirectories(), Features: b.Features,
		Boot: b.Boot, LeftIn: b.leftIn, Flush: command.FlushAlone,
	}
	switch b.Config.Log.FlushPolicy {
	case config.FlushOS:
		r.Flush = command.FlushNever
	case config.FlushGroup:
		r.Flush = command.FlushAlways
	}
	if len(r.Directories) == 0 {
		return r, errors.New("all log directories have failed")
	}
	if b.Config.Rack != "" {
		r.Rack = &b.Config.Rack
	}
	return r, nil
}

// Register registers the broker directly in the metadata. It is for a single node that runs only Base, without the
// later startup stages.
func (b *Base) Register(ctx context.Context, listeners []command.Endpoint) error {
	r, err := b.Registration(listeners)
	if err != nil {
		return err
	}
	r.Incarnation = kafka.NewUUID()
	if _, err := b.Meta.Propose(ctx, r.Alone()); err != nil {
		return fmt.Errorf("register the broker: %w", err)
	}
	return nil
}

// ServingDirectories returns the ids of the online log directories.
func (b *Base) ServingDirectories() (ids []kafka.UUID) {
	for _, dir := range b.Logs.Directories() {
		if dir.Err == nil {
			ids = append(ids, dir.ID)
		}
	}
	return ids
}
