//go:build integration

package replay

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/table/source"
)

// truncated is a source that has lost the records from end on, after a replay has made its plan.
type truncated struct {
	source.Log
	source.Lineage
	end int64
}

func (s truncated) Read(ctx context.Context, r source.Reading, visit func(record.Batch) error) error {
	r.To = min(r.To, s.end)
	return s.Log.Read(ctx, r, visit)
}

func (s truncated) EpochEnds(ctx context.Context, asked map[int32]int32) (map[int32]epochs.End, error) {
	ends, err := s.Lineage.EpochEnds(ctx, asked)
	for partition, end := range ends {
		ends[partition] = epochs.End{Epoch: end.Epoch, EndOffset: min(end.EndOffset, s.end)}
	}
	return ends, err
}

// replayTruncated replays the topic t as a truncated source.
func (s *site) replayTruncated(flags string, end int64) (err error) {
	j := s.jobAt(time.Now(), flags)
	defer j.closeSources()
	s.must(j.openSources([]string{"t"}))
	s.must(j.prepareSelection())
	r := j.routes[0]
	source := truncated{r.source.Log, r.source.Lineage, end}
	r.source.Log, r.source.Lineage = source, source
	s.must(r.findTarget())
	_, err = j.replay()
	return err
}

func TestReplayRemembersALossDuringAnEarlierRun(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u v", 0)
	s.write(numbered(4, 1)...)
	kept := s.read("t")
	s.write(numbered(6, 1)...)
	for run := range 2 {
		if err := s.replayTruncated("--to u", 4); err == nil || !strings.Contains(err.Error(), "--allow-missing") {
			t.Errorf("run %d does not report the loss: %v", run, err)
		}
	}
	for _, to := range []string{"u", "v"} {
		err := s.replayTruncated("--allow-missing --to "+to, 4)
		if cli.ExitStatus(err) != cli.ExitPartial || !strings.Contains(err.Error(), "lacks 6 offsets") {
			t.Errorf("with --allow-missing --to %s: %v", to, err)
		}
		s.has(to, kept)
	}
}
