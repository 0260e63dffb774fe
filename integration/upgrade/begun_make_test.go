//go:build release && linux

package upgrade

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestMakeTheArchivesOfBegunCommands does so once, for each release.
func TestMakeTheArchivesOfBegunCommands(t *testing.T) {
	if *releaseCommit == "" {
		t.Skip("`make released-data` makes archives")
	}
	archive, err := filepath.Abs(begunArchive(*releaseCommit))
	must(t, err)
	if _, err := os.Stat(archive); err == nil {
		t.Fatalf("%s is there: what a release has stored does not change", archive)
	}
	dir := t.TempDir()
	s := newSite(t, *releaseBinary, dir, 1)
	s.startBegun()
	s.writeTopic(packedTopic, "local.retention.ms=1000")
	s.await("the topic is in the bucket", func(ctx context.Context) bool {
		starts, _ := s.admin.ListLocalLogStartOffsets(ctx, packedTopic)
		return starts[packedTopic][0].Offset >= oldRecords-oldSegmentRecords
	})
	for _, topic := range []string{rowsTopic, salesTopic, copyTopic, ordersTopic} {
		s.create(topic, "remote.storage.enable=false")
	}
	s.beginExports()
	must(t, os.MkdirAll("sales/country=NO", 0o755))
	must(t, os.WriteFile("sales/country=NO/a.csv", []byte("a,b\n1,2\n"), 0o644))
	s.firn("", importSales)
	if hasReplay(*releaseCommit) {
		s.killAfterACommit(replayPacked+" --rate 3", copyTopic, oldRecords)
	}
	s.killAfterACommit(importRows, rowsTopic, len(begunRows()))

	s.nodes[sourceID].Kill()
	must(t, errors.Join(os.Remove(filepath.Join(s.nodes[sourceID].Dir, "firn.out")), os.Remove("rows.csv")))
	must(t, os.MkdirAll(filepath.Dir(archive), 0o755))
	if err := pack(archive, dir); err != nil {
		t.Fatal(errors.Join(err, os.Remove(archive)))
	}
}

// beginExports uses short leases, so that the pins have expired whenever the archive is opened.
func (s *site) beginExports() {
	const lease = " --lease 1m"
	s.killWhen(exportPacked+lease+" --limit 10KiB/s", func() {
		s.await("the export has a file", func(context.Context) bool {
			files, _ := filepath.Glob("export/*.parquet")
			return len(files) > 0
		})
	})
	if files, _ := filepath.Glob("export/*.parquet"); len(files) >= s.splitsOf(planPacked+lease) {
		s.t.Fatalf("the export has finished: %v", files)
	}
	s.firn("", "export run "+siteDir+"/planned --split 1")

	s.sendOrder(10)
	s.firn("", exportOrders+" --schema infer")
	s.sendOrder(11)
	s.firn("", "export plan "+ordersTopic+" --to "+siteDir+"/orders"+lease)
}

// killAfterACommit kills a command when it has committed some of its records, and written more.
func (s *site) killAfterACommit(line, topic string, total int) {
	s.t.Helper()
	reader, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.ConsumeTopics(topic), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(10*time.Millisecond))
	must(s.t, err)
	defer reader.Close()
	s.killWhen(line, func() {
		ctx, cancel := context.WithTimeout(s.t.Context(), patience)
		defer cancel()
		for committed, open := false, false; !committed || !open; {
			fetches := reader.PollFetches(ctx)
			must(s.t, fetches.Err())
			for _, record := range fetches.Records() {
				committed, open = committed || record.Attrs.IsControl(), !record.Attrs.IsControl()
			}
		}
	})
	ends, err := s.admin.ListEndOffsets(s.t.Context(), topic)
	s.t.Logf("%s ends at %d", topic, ends[topic][0].Offset)
	if err != nil || ends[topic][0].Offset >= int64(total) {
		s.t.Fatalf("firn %s was killed too late: %v", line, err)
	}
}

func (s *site) killWhen(line string, wait func()) {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), s.binary, append(strings.Fields(line), "-b", s.broker)...)
	cmd.Env, cmd.Stderr = append(cmd.Environ(), "FIRN_PROFILE=none"), s.t.Output()
	must(s.t, cmd.Start())
	defer func() {
		if err := errors.Join(cmd.Process.Kill(), cmd.Wait()); cmd.ProcessState.Exited() {
			s.t.Fatalf("firn %s has ended before the kill: %v", line, err)
		}
	}()
	wait()
}
