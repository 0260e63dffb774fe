package settings

import (
	"fmt"
	"slices"
	"strings"
)

// suggestion returns a "did you mean" suffix for an error message, or "" if nearest is empty.
func suggestion(nearest string) string {
	if nearest == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %s?", nearest)
}

// NearestTopic returns the topic setting that name is most likely a misspelling of, or "" if none is similar enough.
func NearestTopic(name string) string { return nearest(name, topicIndex) }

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
		if edits := editDistance(name, row.Name); edits < bestEdits {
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
	if editDistance(first, "listener") > maxTypoEdits {
		return ""
	}
	if second, after, _ := strings.Cut(rest, "."); editDistance(second, "name") <= 1 {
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

// nearest returns the known name with the smallest edit distance, if that is small enough for a typo.
func nearest(name string, known *index) string {
	name = strings.ToLower(name)
	best, bestEdits := "", max(3, len(name)/4)+1
	for _, row := range known.rows {
		if row.Internal || row.Effect == Removed {
			continue
		}
		// The length difference is a cheap lower bound on the edit distance. Speed matters, because startup calls nearest for
		// every unknown FIRN_ variable.
		if max(len(name)-len(row.Name), len(row.Name)-len(name)) >= bestEdits {
			continue
		}
		if edits := editDistance(name, row.Name); edits < bestEdits {
			best, bestEdits = row.Name, edits
		}
	}
	return best
}

// editDistance returns the number of insertions, deletions, substitutions and adjacent transpositions needed to turn a
// into b.
func editDistance(a, b string) int {
	before, above, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		before, above, row = above, row, before
		row[0] = i
		for j := 1; j <= len(b); j++ {
			replaced := above[j-1]
			if a[i-1] != b[j-1] {
				replaced++
			}
			row[j] = min(replaced, above[j]+1, row[j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
