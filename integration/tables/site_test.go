//go:build integration

package tables

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

// patience ends what hangs. An export has the lowest priority, so a busy machine makes it very slow.
const patience = 10 * time.Minute

// site is a folder in which commands run, and a broker that they find.
type site struct {
	*testing.T
	dir    string
	env    []string
	broker *launch.Broker
	s3     *launch.Broker
	client *kgo.Client
	admin  *kadm.Client
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// smallCluster are settings for firn and for Apache Kafka.
var smallCluster = []string{
	"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "transaction.state.log.num.partitions=1",
	"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
}

func withFirn(t *testing.T, more ...string) *site {
	settings := append([]string{"firn.log.dirs.reserve.bytes=0", "firn.object.store=file://" + t.TempDir(),
		"log.retention.check.interval.ms=200", "firn.backup.interval.ms=0"}, smallCluster...)
	return newSite(t, must(launch.Firn{
		Binary: process.Firn(t), Dir: t.TempDir(), CPU: launch.AnyCPU, Settings: append(settings, more...),
	}.Start(t.Context())))
}

func newSite(t *testing.T, broker *launch.Broker) *site {
	t.Cleanup(broker.Kill)
	s := &site{T: t, dir: t.TempDir(), broker: broker}
	bin := t.TempDir()
	s.check(os.Symlink(process.Firn(t), filepath.Join(bin, "firn")))
	s.env = append(launch.S3Environment(), "FIRN_BROKERS="+broker.Address, "PATH="+bin+":"+os.Getenv("PATH"), "TZ=UTC",
		"FIRN_PROFILE=none",
		"FLIGHTS="+must(filepath.Abs("../../cmd/firn/demo/data/flights-2013-01.jsonl.gz")))
	s.client = must(kgo.NewClient(kgo.SeedBrokers(broker.Address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(10*time.Millisecond)))
	t.Cleanup(s.client.Close)
	s.admin = kadm.NewClient(s.client)
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// startS3 starts a server whose bucket is also the site's folder "bucket", unless it has one.
func (s *site) startS3() *launch.Broker {
	if s.s3 != nil {
		return s.s3
	}
	server := must(launch.S3{
		Binary: process.Program(s, "FIRN_VERSITYGW", "../../bin/tools/versitygw"), Dir: s.TempDir(), CPU: launch.AnyCPU,
	}.Start(s.Context()))
	s.Cleanup(server.Kill)
	s.check(os.Symlink(filepath.Join(server.Dir, "buckets", "history"), filepath.Join(s.dir, "bucket")))
	s.s3 = server
	return server
}

func (s *site) command(program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	s.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), s.env...)
	return cmd
}

// run returns the output of a program that must succeed.
func (s *site) run(program string, args ...string) string {
	s.Helper()
	cmd, messages := s.command(program, args...), new(strings.Builder)
	cmd.Stderr = messages
	output, err := cmd.Output()
	if err != nil {
		s.Fatalf("%s %q: %v\n%.5000s%s", program, args, err, output, messages)
	}
	return string(output)
}

func (s *site) sh(script string) string {
	s.Helper()
	return s.run("bash", "-euo", "pipefail", "-c", script)
}

// python runs a function of testdata/readers.py.
func (s *site) python(args ...string) {
	s.Helper()
	s.script("readers.py", args...)
}

// script runs a Python file of testdata.
func (s *site) script(name string, args ...string) {
	s.Helper()
	s.run(process.Program(s, "FIRN_PYTHON", "../../.cache/python/bin/python"),
		append([]string{must(filepath.Abs("testdata/" + name))}, args...)...)
}

func (s *site) save(name, content string) {
	s.check(os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o644))
}

func (s *site) await(what string, holds func() bool) {
	s.Helper()
	for began := time.Now(); !holds(); <-time.After(10 * time.Millisecond) {
		if time.Since(began) > patience {
			s.Fatalf("%s: not within %v", what, patience)
		}
	}
}

// sum adds the offsets of all partitions; -1 if one is not known.
func sum(listed kadm.ListedOffsets, err error) (total int64) {
	if cmp.Or(err, listed.Error()) != nil {
		return -1
	}
	listed.Each(func(o kadm.ListedOffset) { total += o.Offset })
	return total
}

// flights imports the 27 004 flights of the demo.
func (s *site) flights(flags string) {
	s.sh(`firn import flights "$FLIGHTS" --create --key tail --time time -H carrier --batch-size 64k ` + flags)
}

// dump writes a topic's committed records to TOPIC.jsonl.
func (s *site) dump(topic string) {
	s.sh(fmt.Sprintf("firn consume %s -o :end --isolation read_committed -f json >%[1]s.jsonl", topic))
}

// parquetFiles are the finished files of a table that is not divided by day.
func (s *site) parquetFiles(folder string) []string {
	return must(filepath.Glob(filepath.Join(s.dir, folder, "*.parquet")))
}

func sortedLines(text string) []string { return slices.Sorted(strings.Lines(text)) }
