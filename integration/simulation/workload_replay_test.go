//go:build integration

package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"slices"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/replay"
)

const replayContinued = "a replay continued what an interrupted one had committed"

// fillSources spreads the rows of each file over other topics before the storm. The job then replays them from there.
func (j *importJob) fillSources(a *actor, sources []*topic) {
	for range maxImportFiles {
		j.addFile(a)
	}
	for n, source := range sources {
		j.topic = source
		for _, f := range j.files {
			f.rows = max(f.rows, len(sources))
			f.write(a, n, len(sources))
		}
		a.within(wholeTimeout, "the source of the replays is filled", func() error {
			ctx, cancel := request()
			defer cancel()
			return j.run(ctx, a, j.files)
		})
	}
	for _, f := range j.files {
		f.done, f.groups, f.transactions = time.Time{}, nil, nil
	}
	j.sources, j.unread, j.files = sources, j.files, nil
}

// replay copies the rows of a file. If it reports missing offsets, the check requires a loss that explains them.
func (j *importJob) replay(ctx context.Context, a *actor, f *importFile) error {
	var output bytes.Buffer
	command, begun := replay.Command(), time.Now()
	command.SilenceUsage, command.SilenceErrors = true, true
	var topics []string
	for _, source := range j.sources {
		topics = append(topics, source.name)
	}
	command.SetArgs(append(topics,
		"--to", j.topic.name, "--brokers", oneOf(a.random, a.brokers()...).address(), "--from-brokers",
		"--filter-key", "^"+f.name+":", "--repartition", "--allow-missing", "--format", "json", "--no-progress",
		"--allow-duplicates", "--batch-size", "1000", "--rate", oneOf(a.random, "0", "20"),
		oneOf(a.random, "--in-order", "--in-order=false", "--speed=1000x"),
	))
	command.SetOut(&output)
	command.SetErr(io.Discard)
	err := command.ExecuteContext(ctx)
	var result struct {
		Group   string
		Earlier int
		Done    bool
		Topics  []struct{ Group string }
	}
	if json.Unmarshal(output.Bytes(), &result) == nil {
		f.groups, f.transactions = nil, []string{result.Group}
		for _, one := range result.Topics {
			f.groups = append(f.groups, one.Group)
		}
	}
	a.tracef("replayed %s: %+v, %v", f.name, result, err)
	if f.done.IsZero() && result.Earlier > 0 {
		a.reach(replayContinued, 1)
	}
	switch {
	case cli.ExitStatus(err) == cli.ExitPartial:
		a.suspectUnless("lost-import-rows", func() bool { return j.lostSource(f) },
			"the replay of %s reports missing offsets without a loss", f.name)
	case err != nil:
		return err
	}
	f.done = begun
	return nil
}

// lostSource needs the model's mutex.
func (j *importJob) lostSource(f *importFile) bool {
	return slices.ContainsFunc(j.sources, func(t *topic) bool { return (&importJob{topic: t}).lostRows(f.first) })
}
