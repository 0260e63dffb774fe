package settings

import (
	"fmt"
	"slices"
	"strings"
)

// Broker returns Kafka's and firn's broker settings, sorted by name. It omits the authorizer's settings, removed
// settings and those with user-defined names, all of which LookupBroker finds.
func Broker() []Setting { return slices.Clone(brokerIndex.rows) }

// LookupBroker finds a broker setting by name. It also finds the authorizer's settings, settings that Kafka has
// removed, and settings with user-defined names, such as listener.name.NAME.*, rsm.config.* and rlmm.config.*.
func LookupBroker(name string) (Setting, bool) {
	if setting, ok := brokerIndex.lookup(name); ok {
		return setting, true
	}
	if setting, ok := authorizerIndex.lookup(name); ok {
		return setting, true
	}
	if setting, ok := removedSetting(name); ok {
		return setting, true
	}
	if setting, ok := securedSetting(name); ok {
		return setting, true
	}
	if setting, ok := listenerLimitSetting(name); ok {
		return setting, true
	}
	return familySetting(name)
}

// Nearest suggests a broker setting for an unknown name, or returns "". For the name of a topic setting, it returns the
// broker synonym. Otherwise it returns the most similar broker setting, also trying name without Prefix.
func Nearest(name string) string {
	switch strings.TrimPrefix(name, Prefix) {
	case "bucket", "s3.bucket", "object.storage":
		return Prefix + "object.store"
	case "remote.storage.enable":
		return Prefix + "remote.storage.default"
	}
	if setting, ok := topicIndex.lookup(name); ok && len(setting.Synonyms) > 0 {
		return setting.Synonyms[0]
	}
	if found := nearest(name, brokerIndex); found != "" {
		return found
	}
	if rest, ok := strings.CutPrefix(name, Prefix); ok {
		return nearest(rest, brokerIndex)
	}
	return ""
}

// brokerIndex holds the broker settings. It is immutable.
var brokerIndex = newIndex(brokerSettings())

func brokerSettings() []Setting {
	departures := departures()
	var settings []Setting
	for _, row := range brokerRows() {
		s := row.setting()
		s.Synonyms = sameAs(row.name)
		s.ReadOnly = row.update == ReadOnly || row.effect == Refused || readAtStart(row.name) ||
			row.kind == Password || // a dynamic password would be stored in the metadata, and so in the bucket
			strings.HasPrefix(row.name, "ssl.") || row.effect == Acts && PerListener(row.name)
		s.Internal = slices.Contains(internalBrokerSettings(), row.name)
		if departure, ok := departures[row.name]; ok {
			s.Default, s.HasDefault, s.Reason = departure.value, true, departure.reason
		}
		settings = append(settings, s)
	}
	own := slices.Concat(ownRows(), ownTierRows(), exportRows(), attachRows(), linkRows(), httpRows(), rebalanceRows())
	for _, r := range own {
		s := r.setting()
		s.KafkaDefault = nil
		s.Synonyms = []string{s.Name}
		settings = append(settings, s)
	}
	return settings
}

func brokerRows() []row {
	return slices.Concat(brokerLogRows(), brokerTopicRows(), brokerNetworkRows(), brokerSecurityRows(), brokerGroupRows(),
		brokerShareRows(), brokerTransactionRows(), brokerRemoteRows(), brokerReplicationRows(), brokerNodeRows(),
		brokerTLSRows())
}

// readAtStart reports whether name is one of the two settings that define the listeners. They are dynamic in Kafka but
// static in firn, which opens its listeners only once.
func readAtStart(name string) bool {
	switch name {
	case "listeners", "listener.security.protocol.map":
		return true
	}
	return false
}

// sameAs returns the synonyms of a broker setting, including name itself, in order of precedence.
func sameAs(name string) []string {
	for _, group := range [][]string{
		{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
		{"log.roll.ms", "log.roll.hours"},
		{"log.roll.jitter.ms", "log.roll.jitter.hours"},
		{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"},
	} {
		if slices.Contains(group, name) {
			return group
		}
	}
	return []string{name}
}

// departure is a default value that differs from Kafka's, with the reason for the difference.
type departure struct{ value, reason string }

// Departures lists the settings whose default differs from Kafka's, each with its Reason.
func Departures() []Setting {
	return slices.DeleteFunc(Broker(), func(s Setting) bool { return s.Reason == "" })
}

func departures() map[string]departure {
	const (
		noConfiguration = "a node starts without any configuration"
		dataDirectory   = "all of a node's data is under firn.data.dir unless configured otherwise"
		socketBuffer    = "a fixed size disables the operating system's automatic tuning, which slows down fast and " +
			"distant clients"
	)
	return map[string]departure{
		"node.id":                   {"1", noConfiguration},
		"process.roles":             {"broker,controller", noConfiguration},
		"controller.listener.names": {"", noConfiguration},
		"listeners": {"PLAINTEXT://127.0.0.1:9092",
			"an unconfigured node has no authentication, so only the local machine can reach it"},
		"log.dir":          {"./firn-data/log", dataDirectory},
		"metadata.log.dir": {"./firn-data/metadata", dataDirectory},
		"queued.max.request.bytes": {"1073741824",
			"the memory that clients can use is limited by default"},
		"socket.receive.buffer.bytes":      {"-1", socketBuffer},
		"socket.send.buffer.bytes":         {"-1", socketBuffer},
		"remote.log.storage.system.enable": {"true", "tiered storage is firn's main purpose"},
	}
}

// familySetting returns the Setting for a name that is recognized by its prefix, such as rsm.config.* or
// listener.name.*. It returns false for other names.
func familySetting(name string) (Setting, bool) {
	s := Setting{Name: name, Type: String, ReadOnly: true, Effect: NoEffect, Synonyms: []string{name}}
	s.Sensitive = soundsSecret(name)
	switch {
	case strings.HasPrefix(name, "rsm.config."):
		s.Doc = "firn does not load Java classes. Configure the object store with firn.object.store."
	case strings.HasPrefix(name, "rlmm.config."):
		s.Doc = "Remote segments are recorded in the cluster's metadata."
	case isLinkConfig(name):
		s.Effect, s.Doc = Acts, "The properties file with which a link connects to its source."
	case ofMetadataTopic(name):
		s.Doc = MetadataTopicDoc
	case strings.HasPrefix(name, ListenerPrefix):
		s.Doc = "Only TLS settings, SASL settings and connection limits have an effect per listener."
		if strings.Contains(name, ".ssl.") || strings.Contains(name, ".sasl.") ||
			strings.HasSuffix(name, ".principal.builder.class") {
			s.Effect, s.Doc, s.Type, s.Sensitive = Refused, rejectedDoc, Password, true
		}
	default:
		return Setting{}, false
	}
	return s, true
}

// MetadataTopicDoc is the documentation of the settings for Kafka's remote log metadata topic. Many configuration files
// set them without the rlmm.config. prefix that Kafka requires.
const MetadataTopicDoc = "Kafka reads it only with the prefix rlmm.config. (and storage settings with rsm.config.). " +
	"firn needs neither form: remote segments are recorded in the cluster's metadata."

func ofMetadataTopic(name string) bool {
	rest, found := strings.CutPrefix(name, "remote.log.metadata.")
	return found && slices.ContainsFunc([]string{
		"topic.", "consume.wait.ms", "initialization.retry.", "common.client.", "producer.", "consumer.",
	}, func(start string) bool { return strings.HasPrefix(rest, start) })
}

// internalBrokerSettings returns the names of Kafka's undocumented broker settings. See Setting.Internal.
func internalBrokerSettings() []string {
	return []string{
		"controller.performance.always.log.threshold.ms", "controller.performance.sample.period.ms",
		"group.consumer.assignor.offload.enable", "group.consumer.regex.refresh.interval.ms",
		"group.share.assignor.offload.enable", "group.share.dlq.manager.class.name",
		"group.share.initialize.retry.interval.ms", "group.share.persister.class.name",
		"group.streams.acceptable.recovery.lag", "group.streams.assignor.offload.enable",
		"group.streams.max.warmup.replicas", "group.streams.min.task.offset.interval.ms",
		"group.streams.num.warmup.replicas", "group.streams.task.offset.interval.ms",
		"internal.metadata.delete.delay.millis", "internal.metadata.log.segment.bytes",
		"internal.metadata.max.batch.size.in.bytes", "log.initial.task.delay.ms",
		"producer.id.expiration.check.interval.ms", "remote.log.index.file.cache.ttl.ms",
		"remote.log.manager.task.retry.backoff.max.ms", "remote.log.manager.task.retry.backoff.ms",
		"remote.log.manager.task.retry.jitter", "server.max.startup.time.ms",
		"share.coordinator.cold.partition.snapshot.interval.ms", "share.coordinator.state.topic.prune.interval.ms",
		"unclean.leader.election.interval.ms", "unstable.api.versions.enable", "unstable.feature.versions.enable",
	}
}

// CheckBrokerChange validates a dynamic change of a broker setting. everywhere is true if the change is to the
// cluster-wide default instead of one broker. A nil value deletes the override, which is always allowed. A dynamic
// setting may be changed even if it has no effect in firn. As in Kafka, the error carries INVALID_REQUEST.
func CheckBrokerChange(name string, value *string, everywhere bool) error {
	if value == nil {
		return nil
	}
	setting, ok := LookupBroker(name)
	switch {
	case !ok:
		return rejected("unknown broker setting %s%s", name, suggestion(Nearest(name)))
	case setting.Effect == Removed:
		return rejected("%s is not a setting of Kafka 4.4: %s", name, setting.Doc)
	case setting.Effect == Acts && strings.HasSuffix(name, "store.location"):
		return rejected("%s cannot be changed at run time: replace the file, which the node reloads automatically",
			name)
	case setting.ReadOnly:
		return rejected("%s cannot be changed at run time: set it in the node's configuration and restart", name)
	}
	if err := setting.ValidateBroker(*value); err != nil {
		return rejected("%w", err)
	}
	if nearest := NearestRunning(name, *value); nearest != *value {
		return rejected("invalid value %q for %s: must be at least %s at run time", *value, name, nearest)
	}
	if everywhere && setting.Update == PerBroker {
		return rejected("%s can be set only per broker, not cluster-wide", name)
	}
	if !everywhere && OfTheCluster(name) {
		return rejected("%s can be set only cluster-wide, not per broker", name)
	}
	return nil
}

// CheckBrokerDefaults checks that a broker's topic defaults are consistent. As in Kafka, the error carries
// INVALID_REQUEST.
func CheckBrokerDefaults(broker BrokerLookup) error {
	next, err := resolveUncapped(nil, broker)
	for _, limit := range retentionLimits(next) {
		if err == nil {
			err = limit.checkLocal()
		}
	}
	if err != nil {
		return rejected("topic defaults: %v", err)
	}
	return nil
}

// ValidateBroker is like Validate, but also enforces the stricter limits that apply to some broker settings.
func (s Setting) ValidateBroker(value string) error {
	if err := s.Validate(value); err != nil {
		return err
	}
	value = strings.TrimSpace(value)
	switch _, name := ListenerLimit(s.Name); name {
	case "log.retention.ms", "log.retention.minutes", "log.retention.hours":
		if n, _ := ParseLong(value); n == 0 {
			return fmt.Errorf("invalid value %q for %s: must be at least 1, or -1 for no limit", value, s.Name)
		}
	case "log.roll.ms":
		if n, _ := ParseLong(value); n < 1 {
			return fmt.Errorf("invalid value %q for %s: must be at least 1", value, s.Name)
		}
	case "log.roll.jitter.ms", "log.flush.interval.ms", "log.flush.scheduler.interval.ms":
		if n, _ := ParseLong(value); n < 0 {
			return fmt.Errorf("invalid value %q for %s: must be at least 0", value, s.Name)
		}
	case "max.connections":
		if n, _ := ParseLong(value); n < 1 {
			return fmt.Errorf("invalid value %q for %s: at least one connection must be allowed", value, s.Name)
		}
	case "max.connection.creation.rate":
		if n, _ := ParseLong(value); n < 1 {
			return fmt.Errorf("invalid value %q for %s: at least one new connection per second must be allowed, or no client "+
				"could connect", value, s.Name)
		}
	case "log.dir", "log.dirs", "listeners", "advertised.listeners", "process.roles":
		if len(ParseList(value)) == 0 {
			return fmt.Errorf("invalid value %q for %s: must not be empty", value, s.Name)
		}
	}
	return nil
}
