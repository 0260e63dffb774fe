package routes

import (
	"testing"

	planning "github.com/firnlog/firn/tiering/restore"
)

func TestThePreviewNamesNoGroupOrTopicThatIsHidden(t *testing.T) {
	all := []planning.ChangelogAhead{{Group: "app", Changelogs: []string{"app-a-changelog"}, Inputs: []string{"in"}}}
	for hidden, want := range map[string]int{"other": 1, "app": 0, "app-a-changelog": 0, "in": 0} {
		sees := func(name string) bool { return name != hidden }
		if shown := changelogsFor(all, sees, sees); len(shown) != want {
			t.Errorf("with %s hidden: %+v", hidden, shown)
		}
	}
}
