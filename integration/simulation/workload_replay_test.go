//go:build integration

package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/replay"
)

const replayContinued = "a replay continued what an interrupted one had committed"

// fillSource imports all files into another topic before the storm. The job then replays the rows of each from there.
func (j *importJob) fillSource(a *actor, source *topic) {
	j.topic = source
	for range maxImportFiles {
		j.addFile(a)
	}
	a.within(wholeTimeout, "the source of the replays is filled", func() error {
		ctx, cancel := request()
		defer cancel()
		return j.run(ctx, a, j.files)
	})
	for _, f := range j.files {
		f.done, f.groups, f.transactions = time.Time{}, nil, nil
	}
	j.source, j.unread, j.files = source, j.files, nil
}

// replay copies the rows of a file. If it reports missing offsets, the check requires a loss that explains them.
func (j *importJob) replay(ctx context.Context, a *actor, f *importFile) error {
	var output bytes.Buffer
	command, begun := replay.Command(), time.Now()
	command.SilenceUsage, command.SilenceErrors = true, true
	command.SetArgs([]string{
		j.source.name, "--to", j.topic.name, "--brokers", oneOf(a.random, a.brokers()...).address(), "--from-brokers",
		"--filter-key", "^" + f.name + ":", "--repartition", "--allow-missing", "--format", "json", "--no-progress",
		"--batch-size", "1000", "--rate", oneOf(a.random, "0", "20"),
		oneOf(a.random, "--in-order", "--in-order=false", "--speed=1000x"),
	})
	command.SetOut(&output)
	command.SetErr(io.Discard)
	err := command.ExecuteContext(ctx)
	var result struct {
		Group   string
		Earlier int
		Done    bool
	}
	if json.Unmarshal(output.Bytes(), &result) == nil {
		f.groups, f.transactions = []string{result.Group}, []string{result.Group}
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
	return j.source != nil && (&importJob{topic: j.source}).lostRows(f.first)
}
