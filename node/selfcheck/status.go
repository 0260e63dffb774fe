package selfcheck

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// statusTimeout limits a status request. It is long enough to detect and drop the connection to a dead controller.
	statusTimeout = 2 * time.Second
	// logSilence is how long the quorum's leader may be silent before this node's metadata counts as stale. The leader
	// normally sends ten heartbeats a second.
	logSilence = time.Second
)

// reporter sends the broker's status to the controller and acts on the verdict. In a healthy cluster it sends nothing.
type reporter struct {
	*Monitor
	accused      bool // true if the last status sent listed unreachable or silent peers
	disconnected bool // true if clients were disconnected during the current period of disk slowness
}

func (r *reporter) report(ctx context.Context) {
	img, found := r.options.Metadata.Latest(), r.findings()
	status := controller.Status{ID: r.options.NodeID, Epoch: r.options.BrokerEpoch(), Unreachable: found.unreachable}
	status.Sickness, _ = found.disk()
	status.Silent, status.Corrupt = r.silentPeers(&found), r.options.Corrupt()
	accuses := len(status.Unreachable) > 0 || len(status.Silent) > 0
	if r.mayBeReplaced(img, &found) {
		for id, epoch := range r.options.Replicas.Led() {
			status.Led = append(status.Led, controller.Leadership{Partition: id, Leader: status.ID, Epoch: epoch})
		}
	} else if !r.accused && !accuses && len(status.Corrupt) == 0 && !slices.ContainsFunc(img.Brokers, isUnreachable) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	verdict, err := r.options.SendStatus(ctx, &status)
	if err != nil { // debug only: the broker heartbeat already logs an unresponsive controller
		r.options.Logger.Debug("failed to send the broker status to the controller", "err", err)
		return
	}
	r.accused = accuses
	r.note(func(f *findings) { f.verdict, f.heard = verdict, time.Now() })
	r.stepAside(&verdict, found.slow != nil)
}

func isUnreachable(broker *image.Broker) bool {
	return !broker.Fenced && broker.Sickness == image.Unreachable
}

// mayBeReplaced reports whether the broker may lose partitions without learning of it from the metadata log.
func (r *reporter) mayBeReplaced(img *image.Image, found *findings) bool {
	own, _ := img.Broker(r.options.NodeID)
	stale := img.Controller != r.options.NodeID && time.Since(r.options.Metadata.LeaderHeard()) > logSilence
	return stale || own.Unhealthy() || found.troubled()
}

// stepAside stops leading the partitions that, according to the controller's verdict, have new leaders. If a disk is
// slow and other brokers are taking over, it also disconnects all clients: requests stuck in disk I/O cannot be
// answered, and a disconnect makes clients refresh their metadata.
func (r *reporter) stepAside(verdict *controller.Verdict, slow bool) {
	superseded := false
	for _, next := range verdict.Successors {
		superseded = r.options.Replicas.Supersede(next.Partition, next.Epoch) || superseded
	}
	if !slow {
		r.disconnected = false
	} else if superseded || !r.disconnected && verdict.Sickness != image.Healthy && !verdict.Needed {
		r.disconnected = true
		r.options.Disconnect()
	}
}
