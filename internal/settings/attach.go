package settings

import (
	"maps"
	"strings"
)

// The settings of read replicas and their sources.
const (
	Attach                 = Prefix + "attach"
	AttachPollMs           = Prefix + "attach.poll.ms"
	AttachAllowedEndpoints = Prefix + "attach.allowed.endpoints"
	RemoteRollMs           = Prefix + "remote.roll.ms"
)

// isReplicaOwned reports whether a read replica sets the named setting on an attached topic itself, instead of copying
// it from the source. That is true of export settings, and of replication throttles, which reassignment tools set on
// every topic that they move. The metadata state machine depends on this rule, so it must never change.
func isReplicaOwned(name string) bool {
	return strings.HasPrefix(name, Prefix+"export.") || strings.HasSuffix(name, ".replication.throttled.replicas")
}

// WithReplicaOwned merges the overrides of a topic on a read replica. Export settings and replication throttles come
// from own, the read replica's overrides. All other settings come from copied, the source cluster's overrides.
func WithReplicaOwned(copied, own map[string]string) map[string]string {
	all := map[string]string{}
	for name, value := range copied {
		if !isReplicaOwned(name) {
			all[name] = value
		}
	}
	for name, value := range own {
		if isReplicaOwned(name) {
			all[name] = value
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// CopiedFromSource returns the topic overrides that a read replica copies from the source cluster. It omits replication
// settings, settings unknown to this release, and all firn.* settings except RegistryLastID and Index.
func CopiedFromSource(source map[string]string) map[string]string {
	copied := maps.Clone(source)
	maps.DeleteFunc(copied, func(name, _ string) bool {
		_, known := topicIndex.lookup(name)
		return !known || strings.HasPrefix(name, Prefix) && name != RegistryLastID && name != Index || isReplicaOwned(name) ||
			name == "min.insync.replicas" || name == "unclean.leader.election.enable"
	})
	return copied
}

func attachRows() []row {
	return []row{
		{AttachAllowedEndpoints, List, "", ReadOnly, nil, Acts,
			"Endpoints (https://HOST:PORT) that an attached store's URL may name, besides those in firn.object.store and " +
				"firn.attach. They receive this node's credentials."},
		{Attach, List, "", ReadOnly, nil, Acts,
			"URLs of other clusters' object stores that this node attaches at startup, to serve their topics read-only. " +
				"Removing a URL does not detach it."},
		{AttachPollMs, Long, "10000", ReadOnly, between(100, 3_600_000), Acts,
			"Milliseconds between two checks for a new checkpoint of an attached cluster."},
	}
}
