package node

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/lmittmann/tint"
)

func TestTheColouredLogPassesNoEscapeSequencesOn(t *testing.T) {
	var lines strings.Builder
	logger := slog.New(tint.NewTextHandler(&lines, &tint.Options{ReplaceAttr: printableAttr}))
	logger.Info("joined", "group", "a\x1b[2Jb", "err", errors.New("c \x1b[2Jd"))
	if got := lines.String(); strings.Contains(got, "\x1b[2J") || strings.Count(got, "^[[2J") != 2 {
		t.Errorf("%q", got)
	}
}
