//go:build integration

package quorum

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// days is a retention. Each one that the model uses keeps another number of the probe's records.
type days int

const (
	unset   days = 0
	builtIn days = 7
	forever days = math.MaxInt
)

// probeAges are the ages of the records of a probe topic, each of which has its own segment.
var probeAges = []days{400, 20, 3, 0}

func (d days) ms() string {
	if d == forever {
		return "-1"
	}
	return strconv.FormatInt(int64(d)*24*time.Hour.Milliseconds(), 10)
}

// removes returns the number of the probe's records that are older than d.
func (d days) removes() (count int64) {
	for _, age := range probeAges {
		if age > d {
			count++
		}
	}
	return count
}

// statements is a model of what the operator of a cluster has said about retention. It does not know how the cluster
// keeps values. It observes the removal of real records from a tiered topic, the probe.
type statements struct {
	*testbed.Cluster
	files   map[int]days // of the registered brokers
	dynamic days
	// disturbed is true from a restore or an unregistration until the next dynamic statement. Files then need not shorten.
	disturbed bool
	probes    int
	probe     string
}

// outcome is what a step says about the probe: it loses what must removes, and at most what may removes.
type outcome struct{ may, must days }

var noStatement = outcome{forever, forever}

//suite:compat
func TestOnlyAStatementRemovesRecordsOfATieredTopic(t *testing.T) {
	first, count := testbed.Seeds(t, 4)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			testbed.InCluster(t, seed, 1, quickRetention(), func(c *testbed.Cluster) {
				s := &statements{Cluster: c, files: map[int]days{}}
				s.write(1, s.pick(forever, 30, unset))
				c.Begin(1)
				s.newProbe(nil)
				for range 25 {
					s.step()
				}
			})
		})
	}
}

func quickRetention() []string {
	return append([]string{
		"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0", "firn.tier.roll.ms=1000",
		"firn.tier.checkpoint.interval.ms=2000",
	}, testbed.SmallInternalTopics...)
}

func (s *statements) step() {
	steps := []func() (string, outcome){
		s.restart, s.restart, s.restart, s.roll, s.joinOrLeave, s.joinOrLeave, s.restore,
		s.setDefault, s.deleteDefault, s.omitDefault, s.omitOverride,
	}
	before := s.removed()
	what, want := steps[s.Random.IntN(len(steps))]()
	after := s.removed()
	s.Logf("%s: files %v, dynamic %d, removed %d", what, s.files, s.dynamic, after)
	if least, most := max(before, want.must.removes()), max(before, want.may.removes()); after < least || after > most {
		s.Fatalf("%s: %d records are gone instead of %d, want %d to %d", what, after, before, least, most)
	}
	if after == 0 {
		return
	}
	s.newProbe(nil) // the step may have lengthened the retention, which only new records show
	if stated, _ := s.stated(); s.removed() > stated.removes() {
		s.Fatalf("%s: records are gone that the brokers' settings keep for %d days", what, stated)
	}
}

func (s *statements) pick(among ...days) days { return among[s.Random.IntN(len(among))] }

func (s *statements) anyFile() days { return s.pick(unset, unset, 1, 1, builtIn, 30, forever) }

// stated returns the longest retention in the current settings, and whether every broker has one.
func (s *statements) stated() (longest days, byAll bool) {
	if s.dynamic != unset {
		return s.dynamic, true
	}
	byAll = true
	for _, file := range s.files {
		if file == unset {
			file, byAll = builtIn, false
		}
		longest = max(longest, file)
	}
	return longest, byAll
}

// write replaces a broker's settings file.
func (s *statements) write(id int, file days) {
	s.files[id], s.Member(id).Settings = file, nil
	switch {
	case file == unset:
	case file == forever || s.Random.IntN(2) == 0:
		s.Member(id).Settings = []string{"log.retention.ms=" + file.ms()}
	default:
		s.Member(id).Settings = []string{fmt.Sprint("log.retention.hours=", 24*file)}
	}
}

func (s *statements) newProbe(overrides map[string]string) {
	s.probes++
	if s.probe != "" {
		s.DeleteTopic(s.probe)
	}
	s.probe = fmt.Sprint("probe", s.probes)
	configs := map[string]string{"remote.storage.enable": "true", "segment.ms": "3600000"}
	maps.Copy(configs, overrides)
	s.CreateOn([]int{1}, s.probe, configs)
	client := s.Client()
	defer client.Close()
	for _, age := range probeAges {
		at := time.Now().Add(-time.Duration(age) * 24 * time.Hour)
		s.Produce(client, &kgo.Record{Topic: s.probe, Value: []byte("v"), Timestamp: at})
	}
}

// removed lets retention run, and returns the number of records that the probe has lost.
func (s *statements) removed() int64 {
	s.Sleep(4 * time.Second)
	return s.OffsetAt(s.probe, 0, testbed.Earliest)
}

func (s *statements) restart() (string, outcome) {
	ids := slices.Sorted(maps.Keys(s.files))
	return "restart", s.restartWith(s.anyFile(), ids[s.Random.IntN(len(ids))])
}

func (s *statements) roll() (string, outcome) {
	return "rolling restart", s.restartWith(s.anyFile(), slices.Sorted(maps.Keys(s.files))...)
}

// restartWith is a statement if it changes a line, and every broker has one afterwards.
func (s *statements) restartWith(file days, ids ...int) outcome {
	changed := false
	for _, id := range ids {
		changed = changed || s.files[id] != file
		s.write(id, file)
		s.Restart(id)
	}
	stated, byAll := s.stated()
	switch {
	case !changed || !byAll:
		return noStatement
	case s.disturbed:
		return outcome{may: stated, must: forever}
	}
	return outcome{may: stated, must: stated}
}

func (s *statements) joinOrLeave() (string, outcome) {
	id := 2 + s.Random.IntN(2)
	if _, registered := s.files[id]; !registered {
		s.write(id, s.anyFile())
		s.Begin(id)
		return "join", noStatement
	}
	s.Stop(id)
	s.Wipe(id)
	client := s.ClientOf(1)
	defer client.Close()
	s.Must(testbed.Unregister(client, id))
	delete(s.files, id)
	s.disturbed = true
	return "unregistration", noStatement
}

func (s *statements) restore() (string, outcome) {
	s.Sleep(10 * time.Second) // for the backup
	lost := s.Running()
	s.Crash(machine.LoseAllUnsynced, lost...)
	s.Wipe(lost...)
	s.files, s.disturbed = map[int]days{}, true
	s.write(1, s.anyFile())
	s.Restore(1, firn.RestoreOptions{})
	s.Begin(1)
	return "restore", noStatement
}

func (s *statements) setDefault() (string, outcome) {
	s.dynamic = s.pick(1, 30, forever, forever)
	return "set the default", s.alterDefault(kadm.AlterConfig{Name: "log.retention.ms", Value: new(s.dynamic.ms())})
}

func (s *statements) deleteDefault() (string, outcome) {
	s.dynamic = unset
	return "delete the default", s.alterDefault(kadm.AlterConfig{Name: "log.retention.ms", Op: kadm.DeleteConfig})
}

func (s *statements) alterDefault(change kadm.AlterConfig) outcome {
	admin := s.Admin()
	defer admin.Close()
	s.Must(testbed.Try(admin.AlterBrokerConfigs(s.Ctx(), []kadm.AlterConfig{change})).OrFail(s.T)[0].Err)
	s.disturbed = false
	stated, _ := s.stated()
	return outcome{may: stated, must: stated}
}

func (s *statements) omitDefault() (string, outcome) {
	admin, other := s.Admin(), []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("2000000")}}
	defer admin.Close()
	if err := testbed.Try(admin.AlterBrokerConfigsState(s.Ctx(), other)).OrFail(s.T)[0].Err; err == nil {
		s.dynamic = unset
	} else if !errors.Is(err, kerr.InvalidConfig) {
		s.Fatal(err)
	}
	return "omit the default", noStatement
}

// omitOverride has its own probe, whose setting keeps everything until a request names it.
func (s *statements) omitOverride() (string, outcome) {
	inheriting := s.probe
	s.probe = ""
	s.newProbe(map[string]string{"retention.ms": "-1"})
	admin, request := s.Admin(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("2000000")}}
	defer admin.Close()
	err := testbed.Try(admin.AlterTopicConfigsState(s.Ctx(), request, s.probe)).OrFail(s.T)[0].Err
	if removed := s.removed(); removed > 0 || err != nil && !errors.Is(err, kerr.InvalidConfig) {
		s.Fatalf("a request that omits retention.ms has removed %d records: %v", removed, err)
	}
	named := s.pick(1, builtIn, 30)
	request = append(request, kadm.AlterConfig{Name: "retention.ms", Value: new(named.ms())})
	s.Must(testbed.Try(admin.AlterTopicConfigsState(s.Ctx(), request, s.probe)).OrFail(s.T)[0].Err)
	testbed.ExpectEqual(s.T, "records that a named retention removes", s.removed(), named.removes())
	s.DeleteTopic(s.probe)
	s.probe = inheriting
	return "omit a topic's setting", noStatement
}
