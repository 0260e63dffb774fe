package registration

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// SendStatus reports a broker's status to the controller. quorum should be a
// metastore.ControllerView, which does not wait for this node to apply the resulting metadata change: an unhealthy node
// may never do so.
func SendStatus(ctx context.Context, quorum Quorum, status *controller.Status) (controller.Verdict, error) {
	response, err := quorum.Ask(ctx, rpc.BrokerStatus, encodeStatus(status))
	if err != nil {
		return controller.Verdict{}, err
	}
	c := command.NewCursor(response)
	verdict := controller.Verdict{
		Sickness: image.Sickness(c.Uint8()), Fenced: c.Bool(), Needed: c.Bool(), Successors: readLeaderships(&c),
	}
	if err := c.Finish(); err != nil {
		return controller.Verdict{}, fmt.Errorf("the controller's response to a broker status: %w", err)
	}
	return verdict, nil
}

// silentEpoch is a placeholder broker epoch that marks the entries of Status.Silent, which are encoded in the same list
// as Status.Unreachable. No registration has this epoch, so a controller without early failover ignores these entries.
const silentEpoch = -1

// corruptEpoch is a placeholder leader epoch that marks the entries of Status.Corrupt, which are encoded in the same
// list as Status.Led. No partition has a later epoch, so a controller of 0.7 names no successor for these entries.
const corruptEpoch = math.MaxInt32

func encodeStatus(status *controller.Status) []byte {
	dst := binary.AppendVarint([]byte{requestVersion}, int64(status.ID))
	dst = append(binary.AppendVarint(dst, status.Epoch), byte(status.Sickness))
	dst = binary.AppendUvarint(dst, uint64(len(status.Unreachable)+len(status.Silent)))
	for _, peer := range status.Unreachable {
		dst = binary.AppendVarint(binary.AppendVarint(dst, int64(peer.ID)), peer.Epoch)
	}
	for _, id := range status.Silent {
		dst = binary.AppendVarint(binary.AppendVarint(dst, int64(id)), silentEpoch)
	}
	led := slices.Clip(status.Led)
	for _, partition := range status.Corrupt {
		led = append(led, controller.Leadership{Partition: partition, Leader: kafka.NoBroker, Epoch: corruptEpoch})
	}
	return appendLeaderships(dst, led)
}

func readStatus(c *command.Cursor) controller.Status {
	const minPeerBytes = 2 // the smallest encoded entry: two one-byte varints
	status := controller.Status{ID: c.Broker(), Epoch: c.Int64(), Sickness: image.Sickness(c.Uint8())}
	for range c.Count(minPeerBytes) {
		if peer := (controller.Peer{ID: c.Broker(), Epoch: c.Int64()}); peer.Epoch == silentEpoch {
			status.Silent = append(status.Silent, peer.ID)
		} else {
			status.Unreachable = append(status.Unreachable, peer)
		}
	}
	for _, led := range readLeaderships(c) {
		if led.Epoch == corruptEpoch {
			status.Corrupt = append(status.Corrupt, led.Partition)
		} else {
			status.Led = append(status.Led, led)
		}
	}
	return status
}

func appendLeaderships(dst []byte, all []controller.Leadership) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(all)))
	for _, one := range all {
		dst = command.AppendPartition(dst, one.Partition)
		dst = binary.AppendVarint(binary.AppendVarint(dst, int64(one.Leader)), int64(one.Epoch))
	}
	return dst
}

func readLeaderships(c *command.Cursor) (all []controller.Leadership) {
	const minBytes = 16 + 3 // the smallest encoded entry: a topic id and three one-byte varints
	for range c.Count(minBytes) {
		all = append(all, controller.Leadership{Partition: c.Partition(), Leader: c.Broker(), Epoch: c.LeaderEpoch()})
	}
	return all
}

func (r *Registrar) serveStatus(ctx context.Context, _ kafka.BrokerID, question []byte) ([]byte, error) {
	status, err := parseRequest(question, readStatus)
	if err != nil {
		return nil, err
	}
	_, err = r.ask(ctx, status.ID, func(img *image.Image) (command.Command, error) {
		cmd, err := r.statuses.Take(img, r.sessions, r.now(), &status)
		r.logHealthChange(cmd)
		return cmd, err
	})
	if err != nil {
		return nil, err
	}
	verdict := controller.Judge(r.options.Metadata.Image(), &status)
	response := command.AppendBool(command.AppendBool([]byte{byte(verdict.Sickness)}, verdict.Fenced), verdict.Needed)
	return appendLeaderships(response, verdict.Successors), nil
}

// logHealthChange logs a command that changes a broker's health state; cmd may be nil.
func (r *Registrar) logHealthChange(cmd command.Command) {
	switch set, ok := cmd.(command.SetSickness); {
	case !ok:
	case image.Sickness(set.Sickness) == image.Healthy:
		r.options.Logger.Info("broker is healthy again and may rejoin ISRs", "broker", set.ID)
	default:
		r.options.Logger.Warn("broker is unhealthy; moving its leaderships to healthy in-sync replicas", "broker", set.ID,
			"cause", image.Sickness(set.Sickness).String())
	}
}
