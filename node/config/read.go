package config

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/server"
	"github.com/firnlog/firn/internal/settings"
)

// reader converts settings to the typed fields of a Config, and records which settings it has read. It must read every
// setting whose Effect is settings.Acts, except those that can be set per listener.
type reader struct {
	settings *Settings
	read     map[string]bool
	errs     []error

	container   container
	mountedFile bool // true if a server.properties was read from a path of Apache's or Bitnami's image
	loginFile   loginFile
	loginHint   string // added to errors about missing SASL credentials
}

// config builds the Config: first the fields that map to a single setting (see rows), then the fields that depend on
// several.
func (r *reader) config() Config {
	cfg := Config{Server: server.Defaults(), Settings: r.settings}
	for _, row := range rows(&cfg) {
		r.failAt(row.name, row.set(r.text(row.name)))
	}
	cfg.Server.MaxPooledBytes = min(cfg.Server.MaxPooledBytes, cfg.Server.MaxInFlightBytes/4)
	cfg.Groups.Consumer.Classic = cfg.Groups.Classic
	r.liftDefaultLimits(&cfg.Tier)
	r.listenerLimits(&cfg)
	r.linkFiles(&cfg)
	r.checkServes(&cfg)
	r.rejectDynamicOnly()
	r.doubts(&cfg)
	r.quorum(&cfg)
	r.places(&cfg)
	r.rejectZooKeeper(&cfg)
	r.followScripts(&cfg)
	r.listeners(&cfg)
	r.checkAuthorization(&cfg)
	if _, err := settings.ResolveTopic(nil, r.lookup); err != nil {
		r.fail(err)
	}
	r.lookup("config.providers") // only mark it as read: the providers were already applied
	r.lookup("broker.id")        // only mark it as read: it is known to equal node.id
	r.http(&cfg)
	if _, explicit := r.settings.Lookup("remote.log.manager.copier.thread.pool.size"); !explicit {
		cfg.Tier.UploadConcurrency = 0
	}
	if _, explicit := r.settings.Lookup("log.cleaner.threads"); !explicit {
		cfg.Cleaner.Standby = true
	}
	return cfg
}

// doubts warns about settings that are valid but probably unintended.
func (r *reader) doubts(cfg *Config) {
	if cfg.Cleaner.Enable && cfg.Cleaner.Threads == 0 {
		r.settings.warn("log.cleaner.threads=0: compacted topics, including __consumer_offsets, will grow without bound")
	}
	switch class := r.text("replica.selector.class"); {
	case class != "" && class != rackSelector && class != leaderSelector:
		r.settings.warn("replica.selector.class=%s: firn does not load Java classes, so consumers read from leaders; %s "+
			"directs them to a replica in their rack", class, rackSelector)
	case cfg.ReadByRack && cfg.Rack == "" && r.text("process.roles") != "controller":
		r.settings.warn("replica.selector.class selects by rack, but broker.rack is not set: consumers read from this " +
			"broker only the partitions that it leads")
	}
}

// The values of replica.selector.class that firn knows.
const (
	rackSelector   = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	leaderSelector = "org.apache.kafka.common.replica.LeaderSelector"
)

// usualCacheBytes is the default size of the disk cache for remote reads, used if firn.tier.cache.bytes is −1 and an
// object store is not a directory.
const usualCacheBytes = 10 << 30

// places sets the directories and the object store, which default to paths under the data directory. It also sets the
// defaults that depend on the kind of store.
func (r *reader) places(cfg *Config) {
	r.useKafkaVolume(cfg)
	r.nestDataDir(cfg)
	under := func(name, folder string) string {
		r.settings.defaults[name] = filepath.Join(cfg.DataDir, folder)
		return r.text(name)
	}
	cfg.MetadataDir = under("metadata.log.dir", "metadata")
	cfg.LogDirs = settings.ParseList(under("log.dir", "log"))
	if dirs := r.text("log.dirs"); dirs != "" {
		cfg.LogDirs = settings.ParseList(dirs)
	}
	if err := settings.CheckCordoned(cfg.CordonedLogDirs, cfg.LogDirs); err != nil {
		r.settings.warn("%v", err)
	}
	bucket, err := filepath.Abs(filepath.Join(cfg.DataDir, "bucket"))
	if err != nil {
		r.fail(fmt.Errorf("firn.data.dir: %w", err))
	}
	r.settings.defaults["firn.object.store"] = (&url.URL{Scheme: "file", Path: filepath.ToSlash(bucket)}).String()
	store, explicit := r.lookup("firn.object.store")
	cfg.ObjectStore = store
	// Tiered storage is on by default only with a configured store, because the default bucket is on the same disk.
	r.settings.defaults["firn.remote.storage.default"] = strconv.FormatBool(explicit)
	remote, err := settings.ParseBool(r.text("firn.remote.storage.default"))
	r.failAt("firn.remote.storage.default", err)
	cfg.Topics.RemoteStorage = remote
	for _, name := range []string{"log.local.retention.ms", "log.local.retention.bytes"} {
		if value, set := r.settings.Lookup(name); set && value != "-2" && !remote {
			r.settings.note("%s has no effect on topics that are not tiered, and new topics are tiered only with "+
				"remote.storage.enable=true or firn.remote.storage.default=true", name)
		}
	}
	distant := func(url string) bool { return !strings.HasPrefix(url, "file:") }
	switch inFolder := !distant(store) && !slices.ContainsFunc(cfg.Attach, distant); {
	case cfg.Tier.CacheBytes >= 0:
	case inFolder:
		cfg.Tier.CacheBytes = 0 // a directory bucket needs no disk cache
	default:
		cfg.Tier.CacheBytes = usualCacheBytes
	}
}

const (
	// leastRequestBytes is the lowest allowed limit on the request size. Every client's initial requests fit in it.
	leastRequestBytes = 1 << 10
	// leastIdleTime is the exclusive lower bound of connections.max.idle.ms. It is the default of
	// connection.failed.authentication.delay.ms, which Kafka requires the idle timeout to exceed.
	leastIdleTime = 100 * time.Millisecond
)

// checkServes rejects limits under which no client could be served.
func (r *reader) checkServes(cfg *Config) {
	some := func(connections int) bool { return connections > 0 }
	if limits := cfg.Server.ConnectionLimits; !some(limits.MaxConnectionsPerIP) && !slices.ContainsFunc(
		slices.Collect(maps.Values(limits.MaxConnectionsPerIPOverrides)), some) {
		r.failAt("max.connections.per.ip", errors.New("no client could connect: 0 requires at least one allowed address in "+
			"max.connections.per.ip.overrides"))
	}
	if cfg.Server.MaxRequestBytes < leastRequestBytes {
		r.failAt("socket.request.max.bytes", fmt.Errorf("no client could send a request: must be at least %d",
			leastRequestBytes))
	}
	if cfg.Server.IdleTimeout <= leastIdleTime {
		r.failAt("connections.max.idle.ms", fmt.Errorf("clients would be disconnected before they send a request: must be "+
			"greater than %d, or -1",
			leastIdleTime.Milliseconds()))
	}
	if cfg.Groups.Classic.MinSessionTimeout > cfg.Groups.Classic.MaxSessionTimeout {
		r.failAt("group.min.session.timeout.ms", errors.New("no consumer could join a group: must not exceed "+
			"group.max.session.timeout.ms"))
	}
}

func (r *reader) lookup(name string) (value string, explicit bool) {
	r.read[name] = true
	return r.settings.Lookup(name)
}

func (r *reader) text(name string) string {
	value, _ := r.lookup(name)
	return value
}

// failAt records a non-nil error about a setting, with the setting's origin.
func (r *reader) failAt(name string, err error) {
	if err != nil {
		r.fail(r.at(name, err))
	}
}

// at prefixes err with the setting's name and origin, such as a file line or an environment variable.
func (r *reader) at(name string, err error) error {
	origin := OriginDefault
	if value, ok := r.settings.values[name]; ok {
		origin = value.origin
	}
	value, _ := r.settings.Lookup(name)
	return fmt.Errorf("%s: %s: %w%s", origin, name, err, settings.WithoutQuotes(value))
}

func (r *reader) fail(err error) { r.errs = append(r.errs, err) }

// liftDefaultLimits removes the limits on remote read concurrency and read-ahead unless they are set explicitly,
// because their defaults would underuse a fast store. It also caps the part of a default memory budget that may cache
// records.
func (r *reader) liftDefaultLimits(tier *TierConfig) {
	if _, explicit := r.settings.Lookup("remote.log.reader.threads"); !explicit {
		tier.FetchConcurrency = 0
	}
	if _, explicit := r.settings.Lookup("firn.tier.read.ahead.bytes"); !explicit {
		tier.ReadAheadBytes = -1
	}
	if _, explicit := r.settings.Lookup("firn.tier.fetch.memory.bytes"); !explicit &&
		tier.FetchMemoryBytes > keptFetchMemory {
		tier.FetchKeptBytes = keptFetchMemory
	}
}
