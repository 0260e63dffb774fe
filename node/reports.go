package node

import (
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/report"
)

// reports answer for the whole cluster, and tell other nodes what only this one knows.
type reports struct {
	leaders    *report.Leaders
	tier       *report.Tier
	compaction report.Compaction
	health     *report.Health
	watch      *report.Watch
}

func newReports(b *base.Base, h *history, p *partitions) reports {
	nodes := &report.Nodes{Self: b.Config.NodeID, Brokers: p.questions, Metadata: b.Meta}
	r := reports{
		leaders: &report.Leaders{
			Logger: b.Logger, NodeID: b.Config.NodeID, Image: b.Meta.Image, Peers: p.peers, Brokers: p.questions,
			Local: b.Logs.Log,
		},
		tier:       &report.Tier{Image: b.Meta.Image, Manager: h.tier, Verifier: h.verifier, Quorum: b.Meta, Nodes: nodes},
		compaction: report.Compaction{Cleaner: p.cleaner, Brokers: p.questions},
		health: &report.Health{
			Nodes: nodes, Cordoned: controller.Cordoned, BrokerListener: b.Config.Quorum.BrokerListener,
		},
	}
	r.watch = &report.Watch{
		Base: b, Replicas: p.replicas, Groups: p.coordinators.Groups, Leaders: r.leaders, Cleaner: p.cleaner, Tier: h.tier,
		Verifier: h.verifier, Checkpoints: h.checkpoints, Claim: h.claim, Proof: h.proof,
		Fetcher: p.fetcher, Unloaded: p.coordinators.Unloaded, Self: p.self,
	}
	// Before the other watchers, which may wait for a disk.
	b.Meta.Watch((&report.ChangeLog{Logger: b.Logger, NodeID: b.Config.NodeID}).Apply)
	b.Meta.Serve(rpc.Garbage, r.tier.AnswerGarbage)
	r.leaders.Serve()
	report.CompactionRPC.Serve(p.questions, r.compaction.Answer)
	report.VerifyRPC.Serve(nodes, r.tier.AnswerVerify)
	report.HealthRPC.Serve(nodes, r.watch.Report)
	return r
}
