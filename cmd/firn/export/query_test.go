//go:build integration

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
