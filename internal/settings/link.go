package settings

import "strings"

// The settings of cluster links.
const (
	LinkConfigDir = linkPrefix + "config.dir"
	LinkPollMs    = linkPrefix + "poll.ms"
	linkPrefix    = Prefix + "link."
)

// LinkOfConfig returns NAME if the setting is firn.link.NAME.config.
func LinkOfConfig(setting string) (name string, found bool) {
	rest, begins := strings.CutPrefix(setting, linkPrefix)
	name, ends := strings.CutSuffix(rest, ".config")
	return name, begins && ends && name != "" && !strings.Contains(name, ".")
}

func isLinkConfig(setting string) bool {
	_, found := LinkOfConfig(setting)
	return found
}

func linkRows() []row {
	return []row{
		{LinkConfigDir, String, "", ReadOnly, nil, Acts,
			"Directory with a file NAME.properties for each link whose source requires TLS or a login, in the format of " +
				"Kafka's clients. Changes need no restart. firn.link.NAME.config names the file of a single link instead."},
		{LinkPollMs, Long, "5000", ReadOnly, between(100, 3_600_000), Acts,
			"Milliseconds between two checks of a link's source for new topics, partitions, settings and group offsets."},
	}
}

// TopicDefault returns the value of a topic setting for a topic that does not override it. found is false for an
// unknown setting.
func TopicDefault(name string, broker BrokerLookup) (value string, found bool) {
	if _, found := topicIndex.lookup(name); !found {
		return "", false
	}
	return topicValue(name, nil, broker), true
}
