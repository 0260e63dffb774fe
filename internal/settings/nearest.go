package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/human"
)

// suggestion returns a "did you mean" suffix for an error message, or "" if nearest is empty.
func suggestion(nearest string) string {
	if nearest == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %s?", nearest)
}

// NearestTopic returns the topic setting that an unknown name most likely stands for, or "" if none is similar enough.
// For the name of a broker setting, it returns the topic setting that inherits from it.
func NearestTopic(name string) string {
	switch name {
	case "tier", "tiered", "tiering", "tiered.storage", "remote", "redpanda.remote.write", "confluent.tier.enable":
		return "remote.storage.enable"
	case "ttl":
		return "retention.ms"
	case "compact", "compacted", "compaction":
		return "cleanup.policy"
	case "min.isr":
		return "min.insync.replicas"
	}
	for _, row := range topicIndex.rows {
		if slices.Contains(row.Synonyms, name) || slices.Contains(row.Synonyms, "log."+name) {
			return row.Name
		}
	}
	return nearest(name, topicIndex)
}

// UnknownTopic returns the message for an unknown topic setting, with what it may stand for.
func UnknownTopic(name string) string {
	message := "unknown topic setting " + name
	switch name {
	case "partitions", "num.partitions":
		return message + "; `firn topic create` and `firn topic alter` take the partition count as -p"
	case "replicas", "replication.factor", "default.replication.factor":
		return message + "; `firn topic create` takes the replication factor as -r"
	}
	return message + suggestion(NearestTopic(name))
}

// maxTypoEdits is the largest edit distance at which UnsafeTypo treats a name as a misspelled setting.
const maxTypoEdits = 3

// UnsafeTypo returns the broker setting that an unknown name probably misspells, if that is a firn.* setting or one
// whose omission could leave the broker unsecured or lose records. Otherwise it returns "".
func UnsafeTypo(name string) string {
	name = strings.ToLower(name)
	// An environment variable of Kafka's Docker images was written in a properties file.
	if variable, ok := strings.CutPrefix(name, "kafka_"); ok {
		name = strings.ReplaceAll(strings.TrimPrefix(variable, "cfg_"), "_", ".")
	}
	if meant := withListenerPrefix(name); meant != "" {
		return meant
	}
	if setting, ok := topicIndex.lookup(name); ok && len(setting.Synonyms) > 0 && protects(setting.Synonyms[0]) {
		return setting.Synonyms[0]
	}
	best, bestEdits := "", maxTypoEdits+1
	for _, row := range slices.Concat(brokerIndex.rows, authorizerIndex.rows) {
		if edits := human.EditDistance(name, row.Name); edits < bestEdits {
			best, bestEdits = row.Name, edits
		}
	}
	if !protects(best) {
		return ""
	}
	return best
}

// withListenerPrefix corrects a misspelled ListenerPrefix in name. It returns the corrected name if that is a
// per-listener security setting, and otherwise "".
func withListenerPrefix(name string) string {
	first, rest, _ := strings.Cut(name, ".")
	if human.EditDistance(first, "listener") > maxTypoEdits {
		return ""
	}
	if second, after, _ := strings.Cut(rest, "."); human.EditDistance(second, "name") <= 1 {
		rest = after
	}
	if setting, _ := LookupBroker(ListenerPrefix + rest); setting.Effect != Acts || !protects(rest) {
		return ""
	}
	return ListenerPrefix + rest
}

// protects reports whether a misspelling of the setting is unsafe to ignore: the setting is one of firn's own, or
// concerns listeners, security, retention, flushes or replication.
func protects(name string) bool {
	return strings.HasPrefix(name, Prefix) || name == "listeners" || slices.ContainsFunc([]string{
		"ssl.", "sasl.", "security.", "authorizer.", "super.users", ".acl.", "principal.", ".reauth.",
		"retention.", "cleanup.policy", "flush.", "replica", "min.isr", "unclean.", "inter.broker.listener",
	}, func(part string) bool { return strings.Contains(name, part) })
}

// nearest returns the known name that name most likely stands for, or "". It tries a missing prefix, a small typo, a
// name with more words, and a larger typo, in that order.
func nearest(name string, known *index) string {
	name = strings.ToLower(name)
	var names []string
	for _, row := range known.rows {
		if (!row.Internal || row.Own()) && row.Effect != Removed && !IsClusterState(row.Name) {
			names = append(names, row.Name)
		}
	}
	for _, prefix := range []string{Prefix, "consumer."} { // consumer groups are the most common kind of group
		if slices.Contains(names, prefix+name) {
			return prefix + name
		}
	}
	if similar := human.NearestNames(name, names, 2); len(similar) > 0 {
		return similar[0]
	}
	for _, guess := range []string{name, strings.NewReplacer("size", "bytes", "time", "ms").Replace(name)} {
		if longer := shortestWithWords(guess, names); longer != "" {
			return longer
		}
	}
	if similar := human.NearestNames(name, names, max(3, len(name)/4)); len(similar) > 0 {
		return similar[0]
	}
	return ""
}

// shortestWithWords returns the shortest of names that has all words of guess, in any order, or "".
func shortestWithWords(guess string, names []string) (best string) {
	words := strings.FieldsFunc(guess, func(r rune) bool { return r == '.' || r == '_' || r == '-' })
	for _, name := range names {
		lacks := func(word string) bool { return !strings.Contains("."+name+".", "."+word+".") }
		if len(words) > 0 && !slices.ContainsFunc(words, lacks) && (best == "" || len(name) < len(best)) {
			best = name
		}
	}
	return best
}
