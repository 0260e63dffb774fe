//go:build integration

package importing

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// archive is a directory of files, in which every 97th row is invalid.
type archive struct {
	dir      string
	keys     []string
	rejected map[string][]int // line numbers by file
}

func (s *site) newArchive(files, rows int) *archive {
	a := &archive{dir: s.TempDir(), rejected: map[string][]int{}}
	for file := range files {
		name := filepath.Join(a.dir, fmt.Sprint(file, ".jsonl"))
		var lines []string
		for row := range rows {
			if n := file*rows + row; n%97 == 96 {
				lines, a.rejected[name] = append(lines, "{"), append(a.rejected[name], row+1)
			} else {
				lines, a.keys = append(lines, fmt.Sprintf(`{"n":%d,"text":"%0200d"}`, n, n)), append(a.keys, strconv.Itoa(n))
			}
		}
		s.Must(os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	}
	return a
}

type outcome struct {
	Records, Bytes, Earlier, Rejected int
	messages                          string
	err                               error
}

// startImport runs the command in the background.
func (s *site) startImport(stdin io.Reader, arguments ...string) <-chan outcome {
	over := make(chan outcome, 1)
	go func() {
		var output, messages bytes.Buffer
		command := importer.Command()
		command.SilenceUsage, command.SilenceErrors = true, true
		command.SetArgs(append([]string{"t", "--brokers", strings.Join(s.Brokers, ","), "--key", "n", "--format", "json",
			"--compression", "none"}, arguments...))
		command.SetIn(stdin)
		command.SetOut(&output)
		command.SetErr(&messages)
		o := outcome{err: command.ExecuteContext(s.context())}
		o.messages = messages.String()
		_ = json.Unmarshal(output.Bytes(), &o) // a run that fails at its start has no result
		over <- o
	}()
	return over
}

// expectImported checks the result of a run that has imported the whole archive, the topic and the rejected rows.
func (s *site) expectImported(a *archive, o outcome) {
	s.Helper()
	s.Log(o.messages)
	s.expectError(o.err, "rows rejected")
	var size, rejected int
	for _, record := range s.expectNumbers(a.keys) {
		size += len(record.Key) + len(record.Value)
	}
	for name, want := range a.rejected {
		var lines []int
		for text := range bytes.Lines(testbed.Try(os.ReadFile(name + ".rejected")).OrFail(s.T)) {
			var row struct{ Line int }
			s.Must(json.Unmarshal(text, &row))
			lines = append(lines, row.Line)
		}
		s.Equal("rejected lines of "+name, lines, want)
		rejected += len(want)
	}
	s.Equal("records, bytes, earlier, rejected", []int{o.Records, o.Bytes, o.Earlier, o.Rejected},
		[]int{len(a.keys), size, 0, rejected})
}

// pauseAt delays the end of the nth transaction with records by a second. Its channel is closed at the beginning.
func (s *site) pauseAt(nth int64) <-chan struct{} {
	paused := make(chan struct{})
	s.at(kmsg.AddOffsetsToTxn, nth+1, func() { // the first belongs to the claim
		close(paused)
		time.Sleep(time.Second)
	})
	return paused
}

func TestImportOutlastsAnOutage(t *testing.T) {
	for name, outage := range outages() {
		t.Run(name, func(t *testing.T) {
			atSite(t, 3, nil, func(s *site) {
				a, paused := s.newArchive(3, 1500), s.pauseAt(3)
				over := s.startImport(nil, a.dir, "--transaction-size", "100k")
				<-paused
				outage(s)
				s.expectImported(a, <-over)
			})
		})
	}
}

func TestImportCountsEachRowOnceWhereverItLosesTheCluster(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.EndTxn, kmsg.AddOffsetsToTxn} {
		for nth := int64(1); nth <= 6; nth++ {
			t.Run(fmt.Sprint(key.Name(), nth), func(t *testing.T) {
				atSite(t, 1, nil, func(s *site) {
					a := s.newArchive(2, 900)
					lost := s.at(key, nth, func() { s.refuseUntil.Store(time.Now().Add(23 * time.Second).UnixMilli()) })
					o := <-s.startImport(nil, a.dir, "--transaction-size", "50k")
					s.expectImported(a, o)
					<-lost
					if notes := strings.Count(o.messages, "retrying for up to 30s"); notes > 1 {
						s.Errorf("%d notes about one outage", notes)
					}
				})
			})
		}
	}
}

func TestImportGivesUpOnAClusterThatStaysDown(t *testing.T) {
	atSite(t, 3, nil, func(s *site) {
		a, paused := s.newArchive(1, 3000), s.pauseAt(3)
		over := s.startImport(nil, a.dir, "--transaction-size", "100k", "--timeout", "2m")
		<-paused
		s.Crash(machine.LoseNothing, 1, 2, 3)
		s.TakesSeconds(118, 130, func() {
			o := <-over
			s.expectError(o.err, "2m0s", "connection refused")
			s.Equal("notes on resuming", strings.Count(o.messages, "the same command resumes"), 1)
		})
	})
}

func TestImportStopsWhenAnotherRunHasTakenOver(t *testing.T) {
	for _, sameArguments := range []bool{true, false} {
		atSite(t, 1, nil, func(s *site) {
			a, paused := s.newArchive(1, 3000), s.pauseAt(3)
			first := s.startImport(nil, a.dir, "--transaction-size", "100k")
			<-paused
			s.setQuota(10 << 10) // so that the second is still running when the first notices it
			argument := map[bool]string{true: a.dir, false: filepath.Join(a.dir, "0.jsonl")}[sameArguments]
			second := s.startImport(nil, argument)
			stopped, finished := <-first, <-second
			s.expectError(stopped.err, "another producer has taken over")
			s.Equal("retries", strings.Count(stopped.messages+finished.messages, "retrying"), 0)
			s.Equal("earlier records", finished.Earlier, stopped.Records)
			finished.Records, finished.Earlier = finished.Records+stopped.Records, 0
			finished.Bytes += stopped.Bytes
			s.expectImported(a, finished)
		})
	}
}

func TestImportOfStandardInputIsNotRetried(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		rows := testbed.Try(os.ReadFile(filepath.Join(s.newArchive(1, 90).dir, "0.jsonl"))).OrFail(s.T)
		s.at(kmsg.EndTxn, 1, func() { s.refuseUntil.Store(time.Now().Add(23 * time.Second).UnixMilli()) })
		o := <-s.startImport(bytes.NewReader(rows), "-")
		s.expectError(o.err, "stdin: commit")
		s.Equal("retries", strings.Count(o.messages, "retrying"), 0)
	})
}

func TestImportKeepsToAQuota(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		s.setQuota(5 << 10) // a whole chunk would take as long as the transaction timeout
		a := s.newArchive(2, 1500)
		var o outcome
		s.TakesSeconds(100, 150, func() { o = <-s.startImport(nil, a.dir, "--timeout", "5s") })
		s.expectImported(a, o)
		s.Equal("retries", strings.Count(o.messages, "retrying"), 0)
	})
}

func TestImportContinuesARepairedFileFromAThrottledCommit(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		s.setQuota(10 << 10)
		a := s.newArchive(1, 2000)
		s.at(kmsg.AddOffsetsToTxn, 4, func() { s.refuseUntil.Store(time.Now().Add(time.Minute).UnixMilli()) })
		first := <-s.startImport(nil, a.dir)
		s.expectError(first.err, "connection refused")
		s.Sleep(time.Minute)
		file := testbed.Try(os.OpenFile(filepath.Join(a.dir, "0.jsonl"), os.O_APPEND|os.O_WRONLY, 0)).OrFail(s.T)
		_, err := file.WriteString("{\"n\":2000}\n")
		s.Must(err, file.Close())
		second := <-s.startImport(nil, a.dir)
		s.Equal("earlier records", []any{second.Earlier, first.Records > 0}, []any{first.Records, true})
		s.expectNumbers(append(a.keys, "2000"))
	})
}
