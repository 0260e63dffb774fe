package config

import (
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/internal/settings"
)

// rows maps settings to Config fields. Interdependent settings, such as listeners and their protocols, have no row:
// reader.config reads them, and they cannot be changed dynamically.
func rows(c *Config) []row {
	return slices.Concat(nodeRows(c), serverRows(c), logRows(c), topicRows(c), replicationRows(c), groupRows(c),
		transactionRows(c), tierRows(c), quotaRows(c), rebalanceRows(c), deliveryRows(&c.Delivery), shareGroupRows(c))
}

func nodeRows(c *Config) []row {
	return []row{
		{"node.id", into(&c.NodeID, integer)},
		{"authorizer.class.name", into(&c.Authorization.Enabled, isSet)},
		{"super.users", into(&c.Authorization.SuperUsers, superUsers)},
		{"allow.everyone.if.no.acl.found", into(&c.Authorization.AllowWithoutACL, settings.ParseBool)},
		{"broker.rack", into(&c.Rack, text)},
		{"firn.data.dir", into(&c.DataDir, text)},
		{settings.CordonedLogDirs, into(&c.CordonedLogDirs, list)},
		{settings.ExportWarehouse, into(&c.Export.Warehouse, settings.ParseWarehouse)},
		{settings.ExportCatalog, into(&c.Export.Catalog, settings.ParseCatalog)},
		{"firn.initial.version", into(&c.InitialLevel, integer)},
		{"firn.http.listener", into(&c.HTTPListener, text)},
		{"firn.http.advertised.listener", into(&c.HTTPAdvertised, text)},
		{"firn.http.hosts", into(&c.HTTPHosts, list)},
		{httpSecuritySetting, into(&c.HTTPAccess.Listener, text)},
		{"firn.http.write", into(&c.HTTPAccess.Write, settings.ParseBool)},
		{"firn.http.metrics.auth", into(&c.HTTPAccess.MetricsLogin, settings.ParseBool)},
		{"firn.http.pprof", into(&c.PProf, settings.ParseBool)},
		{"firn.registry.listener", into(&c.RegistryListener, text)},
		{"firn.registry.advertised.listener", into(&c.RegistryAdvertised, text)},
		{"firn.console.schema.registry.url", into(&c.Messages.Registry.URLs, registryURLs)},
		{"firn.console.schema.registry.user.info", into(&c.Messages.Registry.UserInfo, userInfo)},
		{"firn.console.search.bytes.per.second", into(&c.Messages.BytesPerSecond, settings.ParseLong)},
		{"firn.console.prices", into(&c.Prices, settings.ParsePrices)},
		{"firn.metrics.partitions.max", into(&c.Metrics.MaxPartitions, integer)},
	}
}

func serverRows(c *Config) []row {
	return []row{
		{"socket.request.max.bytes", into(&c.Server.MaxRequestBytes, integer)},
		{"socket.send.buffer.bytes", into(&c.Server.SendBuffer, integer)},
		{"socket.receive.buffer.bytes", into(&c.Server.ReceiveBuffer, integer)},
		{"max.connections", into(&c.Server.MaxConnections, integer)},
		{"max.connections.per.ip", into(&c.Server.MaxConnectionsPerIP, integer)},
		{"max.connections.per.ip.overrides", into(&c.Server.MaxConnectionsPerIPOverrides,
			settings.ParseConnectionOverrides)},
		{"max.connection.creation.rate", into(&c.Server.MaxConnectionCreationRate, integer)},
		{"connections.max.idle.ms", into(&c.Server.IdleTimeout, orNever)},
		{"connection.failed.authentication.delay.ms", into(&c.SASL.FailureDelay, milliseconds)},
		{"firn.bootstrap.user.file", into(&c.SASL.FirstUsersFile, text)},
		{"queued.max.request.bytes", into(&c.Server.MaxInFlightBytes, orUnbounded)},
		{"firn.socket.max.requests.in.flight", into(&c.Server.MaxInFlightReplies, integer)},
		{"firn.socket.max.answer.bytes", into(&c.Server.MaxInFlightBytesPerConnection, settings.ParseLong)},
		{"fetch.max.bytes", into(&c.Fetch.MaxBytes, integer)},
		{"max.incremental.fetch.session.cache.slots", into(&c.Fetch.SessionSlots, integer)},
	}
}

func logRows(c *Config) []row {
	return []row{
		{"firn.log.flush.policy", into(&c.Log.FlushPolicy, text)},
		{"firn.log.dirs.reserve.bytes", into(&c.Log.ReserveBytes, settings.ParseLong)},
		{"firn.log.scrub.interval.ms", into(&c.Log.ScrubInterval, milliseconds)},
		{"firn.disk.timeout.ms", into(&c.Log.DiskTimeout, milliseconds)},
		{"firn.record.validation", into(&c.Log.HeaderOnlyValidation, func(text string) (bool, error) {
			return text == "header", nil
		})},
		{"firn.timestamp.lookup", into(&c.Log.LookupsCountMarkers, func(text string) (bool, error) {
			return text == "kafka", nil
		})},
		{"log.retention.check.interval.ms", into(&c.Log.RetentionCheckInterval, milliseconds)},
		{"producer.id.expiration.ms", into(&c.Log.ProducerIDExpiration, milliseconds)},
		{"replica.alter.log.dirs.io.max.bytes.per.second", into(&c.Log.MoveBytesPerSecond, settings.ParseLong)},
		{"log.cleaner.enable", into(&c.Cleaner.Enable, settings.ParseBool)},
		{"log.cleaner.threads", cleanerThreads(&c.Cleaner)},
		{"log.cleaner.dedupe.buffer.size", into(&c.Cleaner.DedupeBufferBytes, settings.ParseLong)},
		{"log.cleaner.io.buffer.load.factor", into(&c.Cleaner.LoadFactor, loadFactor)},
		{"log.cleaner.io.max.bytes.per.second", into(&c.Cleaner.MaxBytesPerSecond, settings.ParseDouble)},
		// The minimum keeps the log cleaner from busy-looping.
		{"log.cleaner.backoff.ms", into(&c.Cleaner.Backoff, within(100*time.Millisecond, longest))},
	}
}

func topicRows(c *Config) []row {
	return []row{
		{"num.partitions", into(&c.Topics.DefaultPartitions, integer)},
		{"default.replication.factor", into(&c.Topics.DefaultReplicationFactor, count)},
		{"auto.create.topics.enable", into(&c.Topics.AutoCreate, settings.ParseBool)},
		{"delete.topic.enable", into(&c.Topics.DeleteEnable, settings.ParseBool)},
	}
}

func replicationRows(c *Config) []row {
	// The minimum keeps a follower from fetching in a busy loop.
	rest := within(10*time.Millisecond, longest)
	return []row{
		{"controlled.shutdown.enable", into(&c.ControlledShutdown, settings.ParseBool)},
		{"num.replica.fetchers", into(&c.Followers.Threads, integer)},
		{"replica.fetch.backoff.ms", into(&c.Followers.Backoff, rest)},
		{"replica.fetch.max.bytes", into(&c.Followers.MaxPartitionBytes, integer)},
		{"replica.fetch.min.bytes", into(&c.Followers.MinBytes, atLeastOne)},
		{"replica.fetch.response.max.bytes", into(&c.Followers.MaxBytes, integer)},
		{"replica.fetch.wait.max.ms", into(&c.Followers.MaxWait, rest)},
		{"replica.lag.time.max.ms", into(&c.ReplicaLagTimeMax, milliseconds)},
		{"replica.selector.class", into(&c.ReadByRack, func(text string) (bool, error) {
			return text == rackSelector, nil
		})},
		{"replica.socket.timeout.ms", into(&c.Followers.Timeout, milliseconds)},
	}
}

func groupRows(c *Config) []row {
	classic, ofConsumer := &c.Groups.Classic, &c.Groups.Consumer
	own := []row{
		{"group.min.session.timeout.ms", into(&classic.MinSessionTimeout, milliseconds)},
		{"group.max.session.timeout.ms", into(&classic.MaxSessionTimeout, milliseconds)},
		{"group.initial.rebalance.delay.ms", into(&classic.InitialRebalanceDelay, milliseconds)},
		{"group.max.size", into(&classic.MaxSize, integer)},
		{"group.consumer.max.size", into(&ofConsumer.MaxSize, integer)},
		{"group.consumer.assignors", into(&ofConsumer.Assignors, list)},
		{"group.consumer.migration.policy", into(&ofConsumer.Migration, func(text string) (consumer.Migration, error) {
			return consumer.Migration(strings.ToLower(text)), nil
		})},
		{"offsets.commit.timeout.ms", into(&c.Groups.CommitTimeout, milliseconds)},
		{"offset.metadata.max.bytes", into(&c.Groups.MaxMetadataLength, integer)},
		{"offsets.retention.minutes", into(&c.Groups.OffsetsRetention, minutes)},
		{"offsets.retention.check.interval.ms", into(&c.Groups.RetentionCheckInterval, milliseconds)},
		{"offsets.topic.num.partitions", into(&c.OffsetsTopic.Partitions, integer)},
		{"offsets.topic.replication.factor", into(&c.OffsetsTopic.ReplicationFactor, count)},
		{"offsets.topic.segment.bytes", into(&c.OffsetsTopic.SegmentBytes, integer)},
		{"offsets.topic.compression.codec", into(&c.OffsetsTopic.Codec, codec)},
	}
	all := consumer.Intervals{Session: longest, Heartbeat: longest, Assignment: longest}
	return slices.Concat(own, streamsRows(&c.StreamsGroups),
		intervalRows("group.consumer.", &c.GroupIntervals.Default, consumer.Intervals{}, all),
		intervalRows("group.consumer.min.", &c.GroupIntervals.Min, consumer.Intervals{}, all),
		intervalRows("group.consumer.max.", &c.GroupIntervals.Max, consumer.Intervals{}, all))
}

// intervalRows returns the rows for the session timeout, heartbeat interval and assignment interval, which they clamp
// between lowest and highest. prefix selects the broker's settings or a group's.
func intervalRows(prefix string, of *consumer.Intervals, lowest, highest consumer.Intervals) []row {
	return []row{
		{prefix + "session.timeout.ms", into(&of.Session, within(lowest.Session, highest.Session))},
		{prefix + "heartbeat.interval.ms", into(&of.Heartbeat, within(lowest.Heartbeat, highest.Heartbeat))},
		{prefix + "assignment.interval.ms", into(&of.Assignment, within(lowest.Assignment, highest.Assignment))},
	}
}

func transactionRows(c *Config) []row {
	return []row{
		{"transaction.max.timeout.ms", into(&c.Transactions.MaxTimeout, milliseconds)},
		{"transaction.abort.timed.out.transaction.cleanup.interval.ms", into(&c.Transactions.AbortInterval, milliseconds)},
		{"transactional.id.expiration.ms", into(&c.Transactions.Expiration, milliseconds)},
		{"transaction.remove.expired.transaction.cleanup.interval.ms", into(&c.Transactions.RemoveInterval, milliseconds)},
		{"transaction.partition.verification.enable", into(&c.VerifyTransactions, settings.ParseBool)},
		{"transaction.state.log.num.partitions", into(&c.TransactionTopic.Partitions, integer)},
		{"transaction.state.log.replication.factor", into(&c.TransactionTopic.ReplicationFactor, count)},
		{"transaction.state.log.min.isr", into(&c.TransactionTopic.MinInsyncReplicas, count)},
		{"transaction.state.log.segment.bytes", into(&c.TransactionTopic.SegmentBytes, integer)},
	}
}

func quotaRows(c *Config) []row {
	return []row{
		{"leader.replication.throttled.rate", into(&c.Quotas.LeaderRate, settings.ParseLong)},
		{"follower.replication.throttled.rate", into(&c.Quotas.FollowerRate, settings.ParseLong)},
		{"remote.log.manager.fetch.max.bytes.per.second", into(&c.Quotas.RemoteRate, settings.ParseLong)},
		{"quota.window.num", into(&c.Quotas.Clients.Samples, integer)},
		{"quota.window.size.seconds", into(&c.Quotas.Clients.Seconds, integer)},
		{"controller.quota.window.num", into(&c.Quotas.Mutations.Samples, integer)},
		{"controller.quota.window.size.seconds", into(&c.Quotas.Mutations.Seconds, integer)},
		{"replication.quota.window.num", into(&c.Quotas.Replication.Samples, integer)},
		{"replication.quota.window.size.seconds", into(&c.Quotas.Replication.Seconds, integer)},
		{"remote.log.manager.fetch.quota.window.num", into(&c.Quotas.Remote.Samples, integer)},
		{"remote.log.manager.fetch.quota.window.size.seconds", into(&c.Quotas.Remote.Seconds, integer)},
	}
}

func tierRows(c *Config) []row {
	return []row{
		{"remote.log.storage.system.enable", into(&c.Tier.Enabled, settings.ParseBool)},
		{"remote.log.manager.task.interval.ms", into(&c.Tier.TaskInterval, milliseconds)},
		{"remote.log.manager.copier.thread.pool.size", into(&c.Tier.UploadConcurrency, integer)},
		{"remote.log.manager.copy.max.bytes.per.second", into(&c.Tier.UploadBytesPerSecond, rate)},
		{"firn.tier.roll.ms", into(&c.Tier.UploadRollAfter, within(0, longest))}, // clamps −1 to 0; both mean no limit
		{"firn.tier.upload.deadline.ms", into(&c.Tier.UploadDeadline, milliseconds)},
		{"firn.tier.reservation.ms", into(&c.Tier.Reservation, milliseconds)},
		{"firn.tier.merge.bytes", into(&c.Tier.MergeBytes, settings.ParseLong)},
		{settings.BackupIntervalMs, into(&c.Tier.BackupInterval, milliseconds)},
		{settings.RefuseOccupied, into(&c.Tier.RefuseOccupied, settings.ParseBool)},
		{settings.OtherClusters, into(&c.Tier.OtherClusters, list)},
		{"firn.tier.gc.grace.ms", into(&c.Tier.Grace, milliseconds)},
		{"firn.tier.scrub.interval.ms", into(&c.Tier.ScrubInterval, milliseconds)},
		{"firn.tier.scrub.depth", into(&c.Tier.ScrubDepth, text)},
		{"firn.tier.index.max.bytes.per.second", into(&c.Tier.IndexBytesPerSecond, settings.ParseLong)},
		{"firn.tier.verify.max.bytes.per.second", into(&c.Tier.VerifyBytesPerSecond, settings.ParseLong)},
		{settings.Attach, into(&c.Attach, list)},
		{settings.AttachAllowedEndpoints, into(&c.AttachAllowedEndpoints, list)},
		{settings.LinkConfigDir, into(&c.Links.Dir, text)},
		{settings.LinkPollMs, into(&c.Links.Poll, milliseconds)},
		{settings.AttachPollMs, into(&c.Tier.AttachPoll, milliseconds)},
		{"firn.tier.checkpoint.interval.ms", into(&c.Tier.CheckpointInterval, milliseconds)},
		{"remote.log.reader.threads", into(&c.Tier.FetchConcurrency, integer)},
		{"firn.tier.fetch.memory.bytes", into(&c.Tier.FetchMemoryBytes, settings.ParseLong)},
		{"firn.tier.eviction.enable", into(&c.Tier.Eviction, settings.ParseBool)},
		{"firn.tier.cache.bytes", into(&c.Tier.CacheBytes, settings.ParseLong)},
		{"firn.tier.read.ahead.bytes", into(&c.Tier.ReadAheadBytes, settings.ParseLong)},
		{"remote.fetch.max.wait.ms", into(&c.Tier.FetchMaxWait, milliseconds)},
		{"remote.list.offsets.request.timeout.ms", into(&c.Tier.ListOffsetsTimeout, milliseconds)},
	}
}
