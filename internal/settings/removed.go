package settings

import "strings"

// removedSetting looks up a setting that was removed from Kafka by version 4.4. The result's Doc says what to do
// instead.
func removedSetting(name string) (Setting, bool) {
	doc, ok := removed()[name]
	if !ok {
		switch {
		case strings.HasPrefix(name, "zookeeper."):
			doc = "firn does not use ZooKeeper, and stores the metadata under metadata.log.dir; remove the setting"
		case strings.HasPrefix(name, "password.encoder."):
			doc = "it protected passwords in ZooKeeper, which is no longer used; remove the setting"
		default:
			return Setting{}, false
		}
	}
	return Setting{
		Name: name, Type: String, Doc: doc, Effect: Removed, ReadOnly: true, Synonyms: []string{name},
		Sensitive: strings.HasSuffix(name, ".secret") || strings.HasSuffix(name, ".master.key") ||
			strings.HasSuffix(name, ".password"),
	}, true
}

// removed maps the names of settings that Kafka 4.4 no longer has to advice on what to do instead.
func removed() map[string]string {
	const (
		negotiated = "versions are negotiated with each client, and the record format is v2; remove the setting"
		listeners  = "set listeners=PLAINTEXT://HOST:PORT"
		advertised = "set advertised.listeners=PLAINTEXT://HOST:PORT"
		timestamps = "set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"
		quotas     = "set quotas with `firn quota` or an admin client"
		always     = "it is always enabled; remove the setting"
		noRetries  = "controlled shutdown is not retried; remove the setting"
	)
	return map[string]string{
		"reserved.broker.max.id":      "set node.id",
		"broker.id.generation.enable": "ids are not generated: set node.id",
		"host.name":                   listeners, "port": listeners,
		"advertised.host.name": advertised, "advertised.port": advertised,
		"inter.broker.protocol.version":           negotiated,
		"log.message.format.version":              negotiated,
		"log.message.downconversion.enable":       negotiated,
		"log.message.timestamp.difference.max.ms": timestamps,
		"control.plane.listener.name":             "set controller.listener.names",
		"controlled.shutdown.max.retries":         noRetries,
		"controlled.shutdown.retry.backoff.ms":    noRetries,
		"delegation.token.master.key":             "it was renamed delegation.token.secret.key",
		"offsets.commit.required.acks":            "commits always wait for all in-sync replicas; remove the setting",
		"quota.producer.default":                  quotas,
		"quota.consumer.default":                  quotas,
		"auto.include.jmx.reporter":               "metrics are at /metrics on firn.http.listener; remove the setting",
		"replica.lag.max.messages":                "set replica.lag.time.max.ms",
		"leader.imbalance.per.broker.percentage":  "leaders are balanced per partition; remove the setting",
		"unstable.metadata.versions.enable":       "it was renamed unstable.feature.versions.enable",
		"group.coordinator.new.enable":            always,
		"group.share.enable":                      "share groups are now a cluster feature; remove the setting",
		"group.share.max.groups":                  "it no longer limits the number of share groups; remove the setting",
		"eligible.leader.replicas.enable":         "it is now a cluster feature; remove the setting",
	}
}
