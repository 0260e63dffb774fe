package config

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/internal/settings"
)

// changed has another value for every setting that acts, so that each can be seen to act.
func changed() map[string]string {
	return map[string]string{
		"advertised.listeners": "PLAINTEXT://h:1", "auto.create.topics.enable": "false", "broker.id": "2",
		"auto.leader.rebalance.enable": "false", "leader.imbalance.check.interval.seconds": "5",
		"errors.deadletterqueue.auto.create.topics.enable": "true", "errors.deadletterqueue.topic.name.prefix": "dead.",
		"group.share.delivery.count.limit": "6", "group.share.min.delivery.count.limit": "3", "group.share.max.delivery.count.limit": "9",
		"group.share.partition.max.record.locks": "500", "group.share.min.partition.max.record.locks": "200", "group.share.max.partition.max.record.locks": "3000",
		"group.share.record.lock.duration.ms": "20000", "group.share.min.record.lock.duration.ms": "2000", "group.share.max.record.lock.duration.ms": "40000",
		"group.share.heartbeat.interval.ms": "6000", "group.share.min.heartbeat.interval.ms": "5", "group.share.max.heartbeat.interval.ms": "9000",
		"group.share.session.timeout.ms": "50000", "group.share.min.session.timeout.ms": "9000", "group.share.max.session.timeout.ms": "50000",
		"group.share.max.size": "5", "group.share.max.share.sessions": "5", "share.coordinator.write.timeout.ms": "5",
		"broker.heartbeat.interval.ms": "5", "broker.rack": "r", "broker.session.timeout.ms": "5000", "compression.gzip.level": "5", "compression.lz4.level": "5", "compression.type": "zstd",
		"compression.zstd.level": "5", "connections.max.idle.ms": "5000", "controller.listener.names": "PLAINTEXT",
		"controller.quorum.bootstrap.servers": "a:1,b:1", "controller.quorum.voters": "1@a:1,2@b:1",
		"default.replication.factor": "2", "delete.topic.enable": "false", "fetch.max.bytes": "2048",
		"firn.console.schema.registry.url": "http://r", "firn.console.schema.registry.user.info": "a:b",
		"firn.console.search.bytes.per.second": "5",
		"firn.data.dir":                        "/d", "firn.http.hosts": "h", "firn.http.listener": ":1", "firn.http.pprof": "true",
		"firn.registry.listener": ":2", "firn.registry.advertised.listener": ":3",
		"firn.http.advertised.listener": ":2",
		"firn.http.security.listener":   "A", "firn.http.write": "true", "firn.http.metrics.auth": "true",
		"firn.console.prices":         "reads=1",
		"firn.early.failover.enable":  "false",
		"firn.disk.timeout.ms":        "7000",
		"firn.log.scrub.interval.ms":  "1000",
		"firn.log.dirs.reserve.bytes": "5", "firn.log.flush.policy": "os", "firn.metrics.partitions.max": "5",
		"firn.timestamp.lookup": "kafka",
		"firn.object.store":     "s3://b", "firn.record.validation": "header", "firn.remote.storage.default": "true",
		"firn.socket.max.answer.bytes": "5", "firn.socket.max.requests.in.flight": "5", "firn.tier.cache.bytes": "5",
		"firn.tier.checkpoint.interval.ms": "5000", "firn.tier.fetch.memory.bytes": "999999999",
		"firn.tier.gc.grace.ms": "5", "firn.tier.read.ahead.bytes": "5", "firn.tier.reservation.ms": "999999",
		"firn.tier.undo.ms": "5", "firn.tier.eviction.enable": "false",
		"firn.tier.roll.ms": "5000", "firn.tier.scrub.depth": "data", "firn.tier.scrub.interval.ms": "5",
		"firn.tier.merge.bytes": "5", "firn.tier.upload.deadline.ms": "5000", "firn.tier.verify.max.bytes.per.second": "5",
		"firn.tier.index.max.bytes.per.second":  "5",
		"group.consumer.assignment.interval.ms": "5", "group.consumer.assignors": "range",
		"group.consumer.heartbeat.interval.ms": "6000", "group.consumer.max.assignment.interval.ms": "5000",
		"group.consumer.max.heartbeat.interval.ms": "5000", "group.consumer.max.session.timeout.ms": "50000",
		"group.consumer.max.size": "5", "group.consumer.migration.policy": "DISABLED",
		"group.consumer.min.assignment.interval.ms": "5", "group.consumer.min.heartbeat.interval.ms": "5",
		"group.consumer.min.session.timeout.ms": "5", "group.consumer.session.timeout.ms": "50000",
		"group.initial.rebalance.delay.ms": "5", "group.max.session.timeout.ms": "5000000", "group.max.size": "5",
		"group.min.session.timeout.ms": "5", "inter.broker.listener.name": "A", "security.inter.broker.protocol": "SSL", "listener.security.protocol.map": "PLAINTEXT:SSL",
		"group.streams.acceptable.recovery.lag": "5", "group.streams.assignment.interval.ms": "5",
		"group.streams.heartbeat.interval.ms": "6000", "group.streams.initial.rebalance.delay.ms": "5",
		"group.streams.max.assignment.interval.ms": "5000", "group.streams.max.heartbeat.interval.ms": "5000",
		"group.streams.max.session.timeout.ms": "50000", "group.streams.max.size": "5",
		"group.streams.max.standby.replicas": "5", "group.streams.min.assignment.interval.ms": "5",
		"group.streams.min.heartbeat.interval.ms": "5", "group.streams.min.session.timeout.ms": "5",
		"group.streams.min.task.offset.interval.ms": "5", "group.streams.num.standby.replicas": "1",
		"group.streams.rack.aware.assignment.tags": "5", "group.streams.session.timeout.ms": "50000",
		"group.streams.task.offset.interval.ms": "50000",
		"listeners":                             "PLAINTEXT://h:1", "log.cleaner.backoff.ms": "5", "log.cleaner.dedupe.buffer.size": "5000000",
		"log.cleaner.delete.retention.ms": "5", "log.cleaner.enable": "false",
		"log.cleaner.io.buffer.load.factor": "0.5", "log.cleaner.io.max.bytes.per.second": "5",
		"log.cleaner.max.compaction.lag.ms": "5", "log.cleaner.min.cleanable.ratio": "0.1",
		"log.cleaner.min.compaction.lag.ms": "5", "log.cleaner.threads": "2", "log.cleanup.policy": "compact",
		"log.dir": "/x", "log.dirs": "/x", "log.flush.interval.messages": "5", "log.flush.interval.ms": "5",
		"log.flush.scheduler.interval.ms": "5", "log.index.interval.bytes": "5", "log.index.size.max.bytes": "5",
		"log.local.retention.bytes": "5", "log.local.retention.ms": "5", "log.message.timestamp.after.max.ms": "5",
		"log.message.timestamp.before.max.ms": "5", "log.message.timestamp.type": "LogAppendTime",
		"log.remote.copy.lag.bytes": "5", "log.remote.copy.lag.ms": "5", "log.retention.bytes": "5",
		"log.retention.check.interval.ms": "5", "log.retention.hours": "5", "log.retention.minutes": "5",
		"log.retention.ms": "5", "log.roll.hours": "5", "log.roll.jitter.hours": "5", "log.roll.jitter.ms": "5",
		"log.roll.ms": "5", "log.segment.bytes": "2000000", "log.segment.delete.delay.ms": "5",
		"max.connection.creation.rate": "5", "max.connections": "5", "max.connections.per.ip": "5",
		"max.connections.per.ip.overrides": "h:5", "max.decompressed.message.bytes": "5",
		"max.incremental.fetch.session.cache.slots": "5", "message.max.bytes": "5", "metadata.log.dir": "/x",
		"min.insync.replicas": "5", "node.id": "2", "num.partitions": "5", "offset.metadata.max.bytes": "5",
		"offsets.commit.timeout.ms": "5", "offsets.retention.check.interval.ms": "5",
		"offsets.retention.minutes": "5", "offsets.topic.compression.codec": "1", "offsets.topic.num.partitions": "5",
		"offsets.topic.replication.factor": "5", "offsets.topic.segment.bytes": "5", "process.roles": "controller",
		"num.replica.fetchers": "5", "replica.fetch.backoff.ms": "50", "replica.fetch.max.bytes": "5",
		"replica.fetch.min.bytes": "5", "replica.fetch.response.max.bytes": "5", "replica.fetch.wait.max.ms": "50",
		"replica.lag.time.max.ms": "5", "replica.socket.timeout.ms": "5", "producer.id.expiration.ms": "5", "queued.max.request.bytes": "5", "remote.fetch.max.wait.ms": "5",
		"remote.list.offsets.request.timeout.ms": "5", "remote.log.manager.copier.thread.pool.size": "5",
		"remote.log.manager.copy.max.bytes.per.second": "5", "remote.log.manager.task.interval.ms": "5",
		"remote.log.reader.threads":        "5",
		"remote.log.storage.system.enable": "false", "socket.receive.buffer.bytes": "5",
		"leader.replication.throttled.rate":              "5",
		"replica.alter.log.dirs.io.max.bytes.per.second": "5",

		"cordoned.log.dirs": "*", "controller.quorum.auto.join.enable": "true", "firn.initial.version": "1", "firn.rebalance": "true", "firn.rebalance.quiet.ms": "5000", "firn.rebalance.replace.after.ms": "5",
		"firn.rebalance.max.bytes.per.second": "5", settings.CordonedBrokers: "5", settings.ReassignNote: "5",
		"follower.replication.throttled.rate": "5", "remote.log.manager.fetch.max.bytes.per.second": "5",
		"quota.window.num": "5", "quota.window.size.seconds": "5",
		"controller.quota.window.num": "5", "controller.quota.window.size.seconds": "5",
		"replication.quota.window.num": "5", "replication.quota.window.size.seconds": "5",
		"remote.log.manager.fetch.quota.window.num": "5", "remote.log.manager.fetch.quota.window.size.seconds": "5",
		"socket.request.max.bytes": "5000", "socket.send.buffer.bytes": "5",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "5", "transaction.max.timeout.ms": "5",
		"transaction.partition.verification.enable":                  "false",
		"transaction.remove.expired.transaction.cleanup.interval.ms": "5", "transaction.state.log.min.isr": "5",
		"transaction.state.log.num.partitions": "5", "transaction.state.log.replication.factor": "5",
		"connection.failed.authentication.delay.ms": "5", "firn.bootstrap.user.file": "users",
		settings.ExportPaused: "true", settings.ExportWarehouse: "s3://lake", settings.ExportCatalog: "http://catalog",
		"firn.attach.allowed.endpoints": "none",
		settings.Attach:                 "s3://source", settings.AttachPollMs: "500", settings.LinkConfigDir: "links", settings.LinkPollMs: "500",
		settings.RefuseOccupied: "false", settings.OtherClusters: "5", settings.BackupIntervalMs: "5000",
		"transaction.state.log.segment.bytes": "5", "transactional.id.expiration.ms": "5",
		"unclean.leader.election.enable": "true", "controlled.shutdown.enable": "false",
		"replica.selector.class": rackSelector, "authorizer.class.name": settings.StandardAuthorizer,
	}
}

// A setting that acts changes the configuration, or what topics inherit, or whether the node starts at all. One that
// is said not to act changes neither.
func TestExactlyTheSettingsThatActAct(t *testing.T) {
	defaults := Defaults()
	defaultTopic, err := settings.ResolveTopic(nil, defaults.Settings.Lookup)
	if err != nil {
		t.Fatal(err)
	}
	for _, setting := range settings.Broker() {
		if settings.PerListener(setting.Name) {
			continue // they act on listeners with TLS or SASL, and are tested there
		}
		if setting.Name == "config.providers" {
			continue // it acts on the values of others
		}
		value, ok := changed()[setting.Name]
		if setting.Effect != settings.Acts {
			if ok && setting.Effect == settings.Refused {
				t.Errorf("%s is refused and cannot act", setting.Name)
			}
			continue
		}
		if !ok {
			t.Errorf("there is no other value for %s in this test", setting.Name)
			continue
		}
		cfg, err := Load(Sources{Set: []string{setting.Name + "=" + value}})
		// These alone decide that there is no listener to open, or that other nodes must be reached, and so whether the node
		// starts.
		if decides := []string{
			settings.CordonedBrokers, settings.ReassignNote, settings.ExportPaused, // which no configuration may have
			"firn.http.security.listener", "firn.http.metrics.auth",
			"controller.listener.names", "controller.quorum.bootstrap.servers", "controller.quorum.voters",
			"listener.security.protocol.map", "process.roles",
		}; err != nil {
			if !slices.Contains(decides, setting.Name) {
				t.Errorf("%s: %v", setting.Name, err)
			}
			continue
		}
		topic, err := settings.ResolveTopic(nil, cfg.Settings.Lookup)
		if err != nil {
			t.Errorf("%s: %v", setting.Name, err)
		}
		if topic == defaultTopic && cmp.Equal(cfg, defaults, cmpopts.IgnoreFields(Config{}, "Settings")) {
			t.Errorf("%s is said to act, and nothing reads it", setting.Name)
		}
	}
}

func TestTheLoaderReadsExactlyWhatActs(t *testing.T) {
	sources, err := readSources(Sources{})
	if err != nil {
		t.Fatal(err)
	}
	r := &reader{settings: sources, read: map[string]bool{}}
	r.config()
	topicDefaults := map[string]bool{} // topics read them all, also those that do not act yet
	for _, setting := range settings.Topic() {
		for _, synonym := range setting.Synonyms {
			topicDefaults[synonym] = true
		}
	}
	for _, setting := range settings.Broker() {
		if settings.PerListener(setting.Name) {
			continue
		}
		if acts := setting.Effect == settings.Acts; r.read[setting.Name] != acts && (acts || !topicDefaults[setting.Name]) {
			t.Errorf("%s: effect %s, read %v", setting.Name, setting.Effect, r.read[setting.Name])
		}
	}
}
