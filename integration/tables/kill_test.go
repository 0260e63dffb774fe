//go:build integration

package tables

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/launch"
)

func TestImportSurvivesKills(t *testing.T) { withFirn(t).killImports(5) }

func TestExportSurvivesKills(t *testing.T) { withFirn(t).killExports(5) }

func TestTheSecondOfTwoExportsSaysNo(t *testing.T) {
	s := withFirn(t)
	s.flights("")
	first, _ := s.start("firn export flights --to out --limit 1kB/s")
	s.await("a plan", func() bool { return len(must(filepath.Glob(s.dir+"/out/_firn/[0-9]*.json"))) > 0 })
	if said := s.sh("! firn export flights --to out 2>&1"); !strings.Contains(said, "another export is running") {
		t.Error(said)
	}
	first.Process.Kill()
	first.Wait()
}

func (s *site) start(line string) (*exec.Cmd, *strings.Builder) {
	said := new(strings.Builder)
	cmd := s.command("bash", "-c", "exec "+line)
	cmd.Stdout, cmd.Stderr = said, said
	s.check(cmd.Start())
	return cmd, said
}

// killer sends SIGKILL at random moments. It fits their span to the speed of the machine.
type killer struct {
	*site
	random *rand.Rand
	span   time.Duration
	kills  int // of runs that had written something
}

func (s *site) newKiller() *killer {
	seed := uint64(time.Now().UnixNano())
	s.Logf("seed %d", seed)
	return &killer{site: s, random: rand.New(rand.NewPCG(seed, 0)), span: 100 * time.Millisecond}
}

// finish runs a command again and again until it ends by itself, with a status.
func (k *killer) finish(line string, status int, written func() int64) {
	for k.span < patience {
		before := written()
		cmd, said := k.start(line)
		timer := time.AfterFunc(time.Duration(k.random.Int64N(int64(k.span))), func() { cmd.Process.Kill() })
		cmd.Wait()
		timer.Stop()
		switch {
		case cmd.ProcessState.ExitCode() == status:
			k.span /= 2
			return
		case cmd.ProcessState.Exited():
			k.Fatalf("%s: %v\n%s", line, cmd.ProcessState, said)
		case written() > before:
			k.kills++
		default:
			k.span += k.span / 8
		}
	}
	k.Fatalf("%s does not get on", line)
}

func (s *site) killImports(kills int) {
	var file, good, bad strings.Builder
	file.WriteString("n,text\n")
	for n := 2; n < 100_000; n++ {
		if n%1000 == 0 {
			fmt.Fprintf(&file, "%d,one,too many\n", n)
			fmt.Fprintf(&bad, "{\"line\":%d\n", n)
		} else {
			fmt.Fprintf(&file, "%d,x\n", n)
			fmt.Fprintf(&good, "{\"n\":%d,\"text\":\"x\"}\n", n)
		}
	}
	s.save("rows.csv", file.String())
	want := sortedLines(good.String())
	for k, round := s.newKiller(), 0; k.kills < kills; round++ {
		topic := fmt.Sprint("rows", round)
		k.finish("firn import "+topic+" rows.csv --create -p 3 --key n --transaction-size 200k", 3,
			func() int64 { return max(0, sum(s.admin.ListEndOffsets(s.Context(), topic))) })
		if got := sortedLines(s.sh("firn consume -o :end --isolation read_committed " + topic)); !slices.Equal(got, want) {
			s.Fatalf("after %d kills: %d records, %d different ones; want %d", k.kills, len(got), len(slices.Compact(got)), len(want))
		}
		if got := s.sh("cut -d, -f1 rows.csv.rejected; rm rows.csv.rejected"); got != bad.String() {
			s.Fatalf("after %d kills these are rejected:\n%s", k.kills, got)
		}
	}
}

// killExports exports to a folder and to a bucket in turn.
func (s *site) killExports(kills int) {
	s.flights("-p 24")
	s.dump("flights")
	server, args := s.startS3(), []string{"duckdb_reads", "flights"}
	for k, round := s.newKiller(), 0; k.kills < kills || round < 2; round++ {
		folder := fmt.Sprint("out", round)
		to := folder
		if round%2 == 1 {
			to, folder = launch.S3URL(server, folder), "bucket/"+folder
		}
		k.finish("firn export flights --split-size 1MiB --to '"+to+"'", 0, func() int64 { return int64(len(s.parquetFiles(folder))) })
		args = append(args, folder)
	}
	s.python(args...)
}
