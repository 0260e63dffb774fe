package node

import (
	"strings"
	"testing"

	"github.com/firnlog/firn"
)

func TestARestoreReportWarnsOfASmallGapAndOfChangelogs(t *testing.T) {
	report := restoreResult{
		OffsetGapWarning: "The gap is small.", GroupsRewound: true,
		ChangelogsAhead: []firn.RestoreChangelog{
			{Group: "app", Changelogs: []string{"app-a-changelog"}, Advice: "To correct that, run `this long command`."},
		},
	}
	var out strings.Builder
	if err := report.WriteText(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"\nWARNING: The gap is small.\n",
		"\nWARNING: The changelog of group app (app-a-changelog) is ahead of its rewound input. To correct that, run\n" +
			"`this long command`.\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}
