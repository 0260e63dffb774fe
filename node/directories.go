package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
)

// directories updates the metadata when a replica moves to another log directory, and reassigns the broker's replicas
// if all its directories fail. It proposes the changes itself, conditional on the partition epoch.
type directories struct {
	base    *base.Base
	member  *registration.Member
	failure chan struct{} // signalled when a directory fails
}

func newDirectories(b *base.Base, member *registration.Member) *directories {
	return &directories{base: b, member: member, failure: make(chan struct{}, 1)}
}

func (d *directories) run(parts *lifecycle.Parts) {
	d.base.Logs.SetMoveRate(d.base.Live().Log.MoveBytesPerSecond)
	parts.Run("moves between log directories", func(ctx context.Context) error {
		return d.base.Logs.RunMoves(ctx, d.assign)
	})
	parts.Run("evacuation", d.evacuate)
}

// assignTries limits the attempts of assign when the partition changes concurrently. The caller then backs off.
const assignTries = 3

// assign records in the metadata that this broker's replica of a partition is in a log directory. It is a
// storage.Naming.
func (d *directories) assign(ctx context.Context, tp kafka.TopicIDPartition, directory kafka.UUID) error {
	b := d.base
	for range assignTries {
		img := b.Meta.Image()
		if !d.member.RegisteredIn(img) {
			return errors.New("the broker is not registered")
		}
		change, err := controller.AssignDirectory(img, b.Config.NodeID, tp, directory)
		if err != nil {
			return err
		}
		result, err := b.Meta.Propose(ctx, command.ChangePartitions{Changes: []command.PartitionChange{change}})
		if err != nil {
			return err
		}
		if result.(command.PartitionsChanged).Changed == 0 {
			continue
		}
		own, _ := img.Broker(b.Config.NodeID)
		if img.Alone() && (change.Leader == kafka.NoBroker || !own.Serves(directory)) {
			d.member.Changed() // Register again: a standalone node's registration determines which partitions it leads.
		}
		return nil
	}
	return fmt.Errorf("%s keeps changing: %w", tp, kafka.InvalidUpdateVersion)
}

// failed notifies evacuate that a log directory has failed.
func (d *directories) failed() {
	retry.Wake(d.failure)
}

// evacuationInterval is how often a broker without usable log directories tries to reassign its replicas.
const evacuationInterval = 5 * time.Second

// evacuate waits until all log directories have failed. It then asks the controller to fence the broker, and keeps
// reassigning its replicas to other brokers until ctx ends.
func (d *directories) evacuate(ctx context.Context) error {
	for len(d.base.ServingDirectories()) > 0 {
		select {
		case <-ctx.Done():
			return nil
		case <-d.failure:
		}
	}
	for {
		if err := d.handOver(ctx); err != nil && ctx.Err() == nil {
			d.base.Logger.Warn("no log directory is usable, and reassigning this broker's replicas failed; retrying", "err", err)
		}
		if retry.Sleep(ctx, evacuationInterval) != nil {
			return nil
		}
	}
}

func (d *directories) handOver(ctx context.Context) error {
	b := d.base
	if _, serves := b.Meta.Image().Alive(b.Config.NodeID); serves {
		if err := d.member.Left(ctx); err != nil {
			return err
		}
	}
	img := b.Meta.Image()
	decision := controller.Placement{}.Move(img, controller.Evacuate(img, b.Config.NodeID))
	for _, cmd := range decision.Commands() {
		if _, err := b.Meta.Propose(ctx, cmd); err != nil {
			return err
		}
	}
	if len(decision.Changes) > 0 {
		b.Logger.Warn("no log directory is usable; reassigning replicas to other brokers",
			"partitions", len(decision.Changes))
	}
	return errors.Join(decision.Rejections...)
}
