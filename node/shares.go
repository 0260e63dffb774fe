package node

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/cluster/peers"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/node/base"
)

// newShares creates the share partition manager, the part of share groups that runs on partition leaders. n.front need
// not exist yet: it is used only later, to create dead-letter topics.
func (n *Node) newShares(b *base.Base, p *partitions) *share.Manager {
	letters := &share.LetterTopics{
		Image: b.Meta.Image, CatchUp: b.Meta.WaitReady, Layers: b.Layers, Replicas: p.replicas, Brokers: p.questions,
		Policy: func() (string, bool) {
			live := &b.Live().Delivery
			return live.DeadLetterPrefix, live.CreateDeadLetterTopic
		},
		Create: func(ctx context.Context, topic string) error {
			return n.front.handlers.CreateDeadLetterTopic(ctx, topic)
		},
	}
	letters.Serve()
	lines, cfg := peers.NewPool(p.peers), &b.Config.Delivery
	shares := share.New(share.Options{
		Logger: b.Logger, Replicas: p.replicas, DeadLetters: letters, Now: b.Now, CatchUp: b.Meta.CatchUp,
		Memory: b.Memory.ShareSessions,
		Coordinator: func(ctx context.Context, group string, request kmsg.Request) (kmsg.Response, error) {
			return p.coordinators.SendShareState(ctx, lines, group, request)
		},
		Settings:    func(group string) settings.Delivery { return cfg.OfGroup(b.Meta.Image().GroupConfig(group)) },
		MaxSessions: cfg.MaxSessions, WriteTimeout: cfg.WriteTimeout,
		RemoteFetchMaxWait: func() time.Duration { return b.Live().Tier.FetchMaxWait },
	})
	b.Registerer.MustRegister(share.NewCollector(shares))
	n.parts.OnStop(shares.Drain)
	n.parts.OnClose("share groups", func() error {
		defer lines.Close()
		return shares.Close()
	})
	return shares
}
