package export

import (
	"strings"
	"testing"
)

func TestThePrintedQueryEscapesTheDirectory(t *testing.T) {
	r := result{To: "/it's/run[1]*?"}
	r.Rows = 1
	var text strings.Builder
	if err := r.WriteText(&text); err != nil || !strings.Contains(text.String(), "('/it''s/run[[]1][*][?]/**/*.parquet'") {
		t.Errorf("got %s, %v", text.String(), err)
	}
}

func TestThePrintedQueriesSuitAzure(t *testing.T) {
	to, err := parseLocation("azure://lake/a.dfs.b?account=name")
	must(t, err)
	r := result{To: to.String()}
	r.Rows = 1
	var text strings.Builder
	must(t, r.WriteText(&text))
	(&printedTable{to: to}).writeQueries(&text)
	for _, want := range []string{"'az://name.blob.core.windows.net/lake/a.dfs.b/**/*.parquet'", "without soft delete\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%s is missing in %s", want, &text)
		}
	}
}

func TestThePrintedSparkQueryQuotesNames(t *testing.T) {
	if got := sparkName("web.order-events.2026"); got != "web.`order-events`.`2026`" {
		t.Errorf("got %s", got)
	}
}
