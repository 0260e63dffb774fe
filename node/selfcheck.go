package node

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/node/selfcheck"
)

// checkSelf creates the self-check monitor and the catch-up tracker, which determine whether the node is ready.
// disconnect must close all client connections.
func (p *partitions) checkSelf(b *base.Base, disconnect func()) {
	p.catchUp = selfcheck.NewCatchUp(b.Config.NodeID, p.membership.member.RegisteredIn)
	p.monitor = selfcheck.New(selfcheck.Options{
		Logger: b.Logger, NodeID: b.Config.NodeID, IsBroker: isBroker(&b.Config), BrokerEpoch: p.membership.member.Epoch,
		Metadata: b.Meta, Disks: b.Disks, Replicas: p.replicas, DiskTimeout: b.Config.Log.DiskTimeout,
		SessionTimeout: b.Config.Quorum.SessionTimeout, FetchWait: b.Config.Followers.MaxWait,
		Overdue: p.fetcher.Unreachable, Ping: p.ping, Disconnect: disconnect, ReportSilence: b.Config.Quorum.EarlyFailOver,
		Corrupt: p.replicas.Corrupt,
		SendStatus: func(ctx context.Context, status *controller.Status) (controller.Verdict, error) {
			return registration.SendStatus(ctx, metastore.ControllerView{Store: b.Meta}, status)
		},
	})
}

// yieldWhileOpening makes a node give up the leadership of the quorum if opening its logs takes longer than the disk
// timeout. Until the logs are open, its controller elects partition leaders, but serves no admin requests and writes no
// checkpoints.
func yieldWhileOpening(parts *lifecycle.Parts, b *base.Base, opened <-chan struct{}) {
	if !b.Meta.Clustered() || b.Config.Log.DiskTimeout == 0 {
		return
	}
	parts.Run("slow start", func(ctx context.Context) error {
		for late := time.After(b.Config.Log.DiskTimeout); ; {
			select {
			case <-late:
				b.Meta.SetUnhealthy(true)
			case <-opened:
				b.Meta.SetUnhealthy(false) // from now on, the self-check monitor sets the node's health
				opened, late = nil, nil
			case <-ctx.Done():
				return nil
			}
		}
	})
}

// self returns the results of the node's self-check, for the health report.
func (p *partitions) self() health.Self {
	sickness, cause := p.monitor.Sickness()
	self := health.Self{Sickness: sickness, Isolated: p.monitor.Isolated()}
	if cause != nil {
		self.Detail = cause.Error()
	}
	return self
}

// ping sends a request to a broker over a new connection. ctx must have a deadline.
func (p *partitions) ping(ctx context.Context, broker kafka.BrokerID) error {
	line, err := p.peers.Open(ctx, broker)
	if err != nil {
		return err
	}
	defer line.Close()
	deadline, _ := ctx.Deadline()
	_, err = line.Send(ctx, context.WithoutCancel(ctx), kmsg.NewPtrApiVersionsRequest(), time.Until(deadline))
	return err
}
