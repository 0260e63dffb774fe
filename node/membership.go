package node

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/convert"
)

// membership holds both sides of broker registration: member registers this node's broker, and registrar manages all
// brokers for the controller. The registrar is idle unless this node leads the metadata quorum.
type membership struct {
	base      *base.Base
	registrar *registration.Registrar
	elections *convert.Elections // the unclean elections that wait for the continuous backup
	// Lets the registrar detect lost brokers early; nil on a standalone node, or if early failover is disabled.
	probing   *registration.Probing
	member    *registration.Member
	link      registration.Link  // the client for the active controller's registrar
	listening []net.Addr         // the bound addresses of the listeners; set before the broker joins
	listeners []command.Endpoint // the advertised endpoints; set before the broker joins
	// hostless is set if a listener is registered without a host, which works only for a single broker. describe clears it
	// once a second broker has joined, even if it then finds no host name.
	hostless atomic.Bool
}

func newMembership(b *base.Base) *membership {
	m := &membership{base: b, elections: newElections(b)}
	if b.Config.Quorum.EarlyFailOver && b.Meta.Clustered() {
		m.probing = &registration.Probing{Connections: b.Meta, Refuses: m.rejects}
	}
	var recalled []string
	if _, shared := b.Config.Settings.Lookup("firn.object.store"); shared && b.Config.Tier.Enabled {
		// Committed offsets can be recovered from the checkpoints in the bucket if all replicas are lost.
		recalled = append(recalled, kafka.GroupMetadataTopic)
	}
	m.registrar = registration.NewRegistrar(registration.RegistrarOptions{
		Logger: b.Logger, NodeID: b.Config.NodeID, Metadata: metastore.ControllerView{Store: b.Meta},
		SessionTimeout: b.Config.Quorum.SessionTimeout,
		ControllerOnly: !isBroker(&b.Config), CarriedOut: func() uint64 { return m.member.CarriedOut() },
		Clustered: !b.Config.Alone(),
		InternalTopics: []controller.InternalTopic{
			internalReplicas(kafka.GroupMetadataTopic, b.Config.OffsetsTopic),
			internalReplicas(kafka.TransactionStateTopic, b.Config.TransactionTopic),
		},
		BalanceInterval: balanceInterval(&b.Config),
		Minimum: func(img *image.Image, topic image.TopicInfo) int32 {
			if minimum, err := settings.ResolveMinInsyncReplicas(topic.Configs, b.Layers(img)); err == nil {
				return minimum
			}
			return topicConfig(b, img, topic).MinInsyncReplicas
		},
		Recalled: recalled, Defer: m.elections.Take, Probing: m.probing, Registerer: b.Registerer,
		Unclean: func(img *image.Image, topic image.TopicInfo) bool {
			return topicConfig(b, img, topic).UncleanLeaderElection
		},
	})
	m.link = registration.NewLink(b.Meta, m.registrar)
	m.member = registration.NewMember(registration.MemberOptions{
		Logger: b.Logger, NodeID: b.Config.NodeID, Incarnation: kafka.NewUUID(), Image: b.Meta.Image,
		Latest: b.Meta.Latest, AppliedIndex: b.Meta.Told, Controller: m.link,
		Registration:      m.describe,
		HeartbeatInterval: b.Config.Quorum.HeartbeatInterval, MayBeLed: b.Meta.MayBeLed,
		Registered: func(epoch int64) { b.Logs.SetBrokerEpoch(epoch) },
		LogEnd: func(tp kafka.TopicPartition) (epoch kafka.LeaderEpoch, offset int64, found bool) {
			log, err := b.Logs.Log(tp)
			if err != nil {
				return 0, 0, false
			}
			offset = log.EndOffset()
			return log.EpochAt(offset - 1), offset, true
		},
	})
	return m
}

// balanceInterval returns the interval of leader balance checks, or 0 if they are disabled.
func balanceInterval(cfg *config.Config) time.Duration {
	if !cfg.Quorum.BalanceLeaders {
		return 0
	}
	return cfg.Quorum.BalanceInterval
}

// topicConfig resolves a topic's effective settings, using this node's broker settings as defaults.
func topicConfig(b *base.Base, img *image.Image, topic image.TopicInfo) settings.TopicConfig {
	cfg, _ := settings.ResolveReadable(topic.Configs, b.Layers(img).Lookup) // the replica manager logs the error
	return cfg
}

func internalReplicas(topic string, cfg config.InternalTopicConfig) controller.InternalTopic {
	return controller.InternalTopic{
		Name: topic, ReplicationFactor: cfg.ReplicationFactor, MinInsyncReplicas: cfg.MinInsyncReplicas,
	}
}

// shutdownNoticeTimeout is how long a stopping broker waits for the controller's acknowledgement.
const shutdownNoticeTimeout = 5 * time.Second

// control starts the controller's side of broker registration. It is called before this node's logs are opened, so that
// the controller does not have to wait for them.
func (m *membership) control(parts *lifecycle.Parts) {
	view := metastore.ControllerView{Store: m.base.Meta}
	view.Watch(m.registrar.Apply)
	view.Watch(m.member.FollowController)
	view.Watch(func(img *image.Image, _ image.Delta) {
		if len(img.Brokers) > 1 && m.hostless.Load() {
			m.member.Changed()
		}
	})
	parts.Run("registrations", m.registrar.Run)
	if m.probing != nil {
		parts.Run("broker probes", m.registrar.Probe)
	}
}

// drainTimeout is the longest that a stopping broker keeps its remaining leaderships while requests in progress
// complete. It is still sending heartbeats, so without this limit a hung disk or a stalled request would keep other
// brokers from taking over.
const drainTimeout = 5 * time.Second

// run arranges for the controller to be notified when the broker shuts down. Call it before starting the logs:
// components stop in reverse order, so the final notification is sent once the logs have stopped, or after
// drainTimeout. Without controlled shutdown, the controller is notified only if drainTimeout expires.
func (m *membership) run(parts *lifecycle.Parts) {
	if !isBroker(&m.base.Config) {
		return
	}
	controlled, late := m.base.Config.ControlledShutdown, time.NewTimer(0)
	late.Stop()
	parts.Run("farewell", func(ctx context.Context) error {
		defer late.Stop()
		select {
		case <-late.C:
			m.notifyController(ctx, m.member.Left)
		case <-ctx.Done():
		}
		<-ctx.Done()
		if controlled {
			m.notifyController(context.WithoutCancel(ctx), m.member.Left)
		}
		return nil
	})
	parts.OnStop(func() {
		if controlled {
			m.notifyController(context.Background(), m.member.Leave)
		}
		late.Reset(drainTimeout)
	})
}

// changeISR asks the controller to change the ISR of partitions that this broker leads.
func (m *membership) changeISR(ctx context.Context, isrChanges []command.ISRChange) ([]error, error) {
	return m.link.ChangeISR(ctx, m.base.Config.NodeID, m.member.Epoch(), isrChanges)
}

// inTouch reports whether this node is the controller, or has heard from it within the broker session timeout.
func (m *membership) inTouch() bool {
	b := m.base
	return b.Meta.Image().Controller == b.Config.NodeID ||
		time.Since(b.Meta.LeaderHeard()) < b.Config.Quorum.SessionTimeout
}

// notifyController sends a shutdown notification to the controller. A failure is only logged.
func (m *membership) notifyController(ctx context.Context, farewell func(context.Context) error) {
	limited, cancel := context.WithTimeout(ctx, shutdownNoticeTimeout)
	defer cancel()
	if err := farewell(limited); err != nil && ctx.Err() == nil {
		m.base.Logger.Warn("failed to notify the controller of the shutdown; it will notice when the broker's session "+
			"expires", "err", err)
	}
}

// join registers the broker and keeps it registered. It does nothing on a dedicated controller.
func (m *membership) join(ctx context.Context, parts *lifecycle.Parts, listening []net.Addr) error {
	if !isBroker(&m.base.Config) {
		return nil
	}
	m.listening = listening
	if err := m.findEndpoints(ctx); err != nil {
		return err
	}
	if err := m.member.Join(ctx); err != nil {
		return err
	}
	parts.Run("registration", m.member.Run)
	return nil
}

// findEndpoints determines the advertised address of each listener.
func (m *membership) findEndpoints(ctx context.Context) error {
	cfg := &m.base.Config
	machine := func() (string, error) { return machineName(ctx) }
	told, err := cfg.Endpoints(m.listening, len(m.base.Meta.Latest().Brokers) > 1, machine)
	if err != nil {
		return err
	}
	m.listeners = nil
	for i, listener := range cfg.Listeners {
		m.listeners = append(m.listeners, command.Endpoint{
			Name: listener.Name, Host: told[i].Host, Port: told[i].Port, Protocol: listener.Protocol(),
		})
	}
	m.hostless.Store(slices.ContainsFunc(told, func(at config.HostPort) bool { return at.Host == "" }))
	return nil
}

// lookupTimeout limits the host name lookup when a running broker registers again, because a shutdown has to wait for
// that lookup.
const lookupTimeout = 10 * time.Second

// describe returns the broker's registration request. Once a second broker has joined, it first tries to find a host
// name for each listener that was registered without one.
func (m *membership) describe() (controller.Registration, error) {
	if len(m.base.Meta.Latest().Brokers) > 1 && m.hostless.Swap(false) {
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		if err := m.findEndpoints(ctx); err != nil {
			m.base.Logger.Error("other brokers cannot connect to this one", "err", err)
		}
	}
	return m.base.Registration(m.listeners)
}
