package settings

import (
	"slices"
	"strconv"
	"strings"
)

// removing returns the topic settings whose broker defaults decide which records are removed. Local retention is not
// among them: it removes only copies, and brokers with small disks may differ on purpose.
func removing() []string {
	return []string{
		"retention.ms", "retention.bytes", "cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", UndoMs,
	}
}

// KeepingMost returns the defaults that remove records, as the given brokers agree on them. There must be at least one
// broker. The keys are broker settings, each with the highest precedence among its synonyms.
//
// A value that a broker sets beats an unset default, and among those values the one that removes least wins. No cleanup
// policy removes least, so only what every broker allows is done: "compact" beside an unset "delete" gives no policy.
func KeepingMost(brokers []BrokerLookup) map[string]string {
	agreed := map[string]string{}
	for _, name := range removing() {
		synonyms := brokerSynonyms(name)
		deciding := slices.DeleteFunc(slices.Clone(brokers), func(broker BrokerLookup) bool {
			return name != "cleanup.policy" && !setsAny(broker, synonyms)
		})
		if len(deciding) == 0 {
			deciding = brokers
		}
		value := topicValue(name, nil, deciding[0])
		for _, broker := range deciding {
			value = keepingMore(name, value, topicValue(name, nil, broker))
		}
		agreed[synonyms[0]] = value
	}
	return agreed
}

func setsAny(broker BrokerLookup, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, explicit := broker(name)
		return explicit
	})
}

// keepingMore returns the canonical value of a topic setting that removes only what both a and b remove.
func keepingMore(name, a, b string) string {
	if name == "cleanup.policy" {
		return strings.Join(slices.DeleteFunc([]string{"compact", "delete"}, func(policy string) bool {
			return !slices.Contains(ParseList(a), policy) || !slices.Contains(ParseList(b), policy)
		}), ",")
	}
	x, _ := ParseLong(a) // validated on the node that published it
	y, _ := ParseLong(b)
	if x < 0 || y < 0 {
		return strconv.Itoa(noLimit)
	}
	return strconv.FormatInt(max(x, y), 10)
}

// brokers returns the settings of the brokers that have published them.
func (c Cluster) brokers() (brokers []BrokerLookup) {
	for _, n := range c.Nodes {
		if n.isBroker() {
			brokers = append(brokers, c.layersOf(n).Lookup)
		}
	}
	return brokers
}

// agreeOnRemoval adds the cluster's defaults that remove records to agreed, where they differ from those of own. If
// cautious is true, none of them removes more than own does.
func (c Cluster) agreeOnRemoval(agreed map[string]string, own BrokerLookup, cautious bool) {
	// The node's published settings may still be those of its previous start.
	cluster, mine := KeepingMost(append(c.brokers(), own)), KeepingMost([]BrokerLookup{own})
	for _, name := range removing() {
		key := brokerSynonyms(name)[0]
		value := cluster[key]
		if cautious {
			value = keepingMore(name, value, mine[key])
		}
		if value != mine[key] {
			agreed[key] = value
		}
	}
}

// removalInEffect returns the default that the brokers use in place of a broker setting, as NAME=VALUE, or "" if that
// setting removes no records.
func (c Cluster) removalInEffect(setting string) string {
	for _, name := range removing() {
		if synonyms := brokerSynonyms(name); slices.Contains(synonyms, setting) {
			return synonyms[0] + "=" + KeepingMost(c.brokers())[synonyms[0]]
		}
	}
	return ""
}
