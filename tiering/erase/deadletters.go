package erase

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// maxDeadLetterTopics limits the dead-letter topics named in a receipt, because the names are stored in the metadata.
const maxDeadLetterTopics = 100

const deadLetterPrefix = "the dead-letter topics of share groups: "

// deadLetterTopics returns a line for Receipt.Unreached that names the dead-letter topics, to which share groups may
// have copied erased records, or nil if there are none. It does not filter by the groups' current settings, which may
// have changed since the records were copied.
func deadLetterTopics(img *image.Image, e *image.Erasure) []string {
	var names []string
	for topic := range img.TopicInfos() {
		if topic.ID == e.TopicID || topic.Attached() || topic.Configs[settings.DeadLetters] == "" {
			continue
		}
		names = append(names, topic.Name) // even if the setting is now false
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	if more := len(names) - maxDeadLetterTopics; more > 0 {
		names = append(names[:maxDeadLetterTopics], fmt.Sprintf("and %d more", more))
	}
	return []string{deadLetterPrefix + strings.Join(names, ", ")}
}

// HideTopics returns a copy of Receipt.Unreached without the dead-letter topic names for which sees returns false.
func HideTopics(unreached []string, sees func(topic string) bool) []string {
	unreached = slices.Clone(unreached)
	for i, line := range unreached {
		list, found := strings.CutPrefix(line, deadLetterPrefix)
		if !found {
			continue
		}
		names := strings.Split(list, ", ")
		shown := slices.DeleteFunc(names, func(name string) bool { return !sees(name) }) // also filters "and 5 more"
		if len(shown) < len(names) {
			unreached[i] = deadLetterPrefix + strings.Join(append(shown, "those that you may not describe"), ", ")
		}
	}
	return unreached
}
