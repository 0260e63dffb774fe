package routes

import (
	"slices"

	"github.com/firnlog/firn/admin/view"
	planning "github.com/firnlog/firn/tiering/restore"
)

// changelogsFor converts the warnings about Kafka Streams changelogs to their JSON documents. It omits a warning unless
// the caller may see its group and all its topics.
func changelogsFor(all []planning.ChangelogAhead, seesGroup, seesTopic func(string) bool) []view.RestoreChangelog {
	shown, hidden := []view.RestoreChangelog{}, func(topic string) bool { return !seesTopic(topic) }
	for _, one := range all {
		if seesGroup(one.Group) && !slices.ContainsFunc(slices.Concat(one.Changelogs, one.Inputs), hidden) {
			shown = append(shown, view.RestoreChangelog{Group: one.Group, Changelogs: one.Changelogs, Advice: one.Advice()})
		}
	}
	return shown
}
