//go:build integration

package replay

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
)

// interleave creates the topics a and b, and writes records that are one minute apart. Every third one goes to b.
func (s *site) interleave(count int) {
	s.firn("topic create a -p 4 -c retention.ms=-1", 0)
	s.firn("topic create b -p 2 -c retention.ms=-1", 0)
	all := minutes(count, 4)
	for n, r := range all {
		r.Topic = "a"
		if n%3 == 0 {
			r.Topic, r.Partition = "b", r.Partition%2
		}
	}
	s.write(all...)
}

func upTo(count int) []int {
	all := make([]int, count)
	for n := range all {
		all[n] = n
	}
	return all
}

func TestSeveralTopicsAreCopiedOnceEach(t *testing.T) {
	s := newSite(t)
	s.interleave(300)
	s.firn("replay a b --to %t-2 --create --dry-run", 0, "would replay 200 records", "would replay 100 records")
	s.firn("replay a missing --to %t-2 --create", 1, "missing")
	s.firn("replay a b --to %t-2", 1, "there is no topic a-2")
	var result replayed
	s.must(json.Unmarshal([]byte(s.firn("replay b a --to %t-2 --create -f json", 0)), &result))
	if result.Records != 300 || !result.Done || result.Topic != "a,b" || result.Topics[1].To != "b-2" ||
		result.Topics[1].Records != 100 || result.Topics[0].Group == result.Topics[1].Group {
		t.Errorf("the result is %+v", result)
	}
	admin := kadm.NewClient(s.client())
	listed, err := admin.ListTopics(t.Context())
	s.must(err)
	for _, one := range result.Topics { // the receipts of erasures rely on this
		offsets, err := admin.FetchOffsets(t.Context(), one.Group)
		from := fmt.Sprintf(`"from":"%s"`, kafka.TopicID(listed[one.Topic].ID))
		s.must(err)
		if !strings.Contains(offsets[one.To][0].Metadata, from) {
			t.Errorf("the position in %s lacks %s: %v", one.To, from, offsets)
		}
	}
	s.firn("replay a b a --to %t-2", 0, "b: this replay is already done", "200 in earlier runs", "100 in earlier runs")
	for _, topic := range []string{"a", "b"} { // a target that is created again is the only one that is filled again
		s.firn("topic delete "+topic+"-2", 0)
		s.firn("replay a b --to %t-2 --create", 0, "replayed 0 records")
		s.has("a-2", s.read("a"))
		s.has("b-2", s.read("b"))
	}
	s.firn("replay a a-2 --to %t-2 --create", 1, "topic a-2 is the source itself")
	s.firn("replay a b --to a-2", 1, "b: topic a-2 has 4 partitions", "--repartition")
	s.firn("replay a b --to %p", 2, "%t")
	s.firn("replay a --to a-3 --create", 0, "replayed 200 records")
	s.firn("replay a --to %t-3", 0, "already done")
}

func TestSeveralTopicsAreMergedIntoOneByTime(t *testing.T) {
	s := newSite(t)
	s.interleave(3000)
	s.firn("topic create u -c retention.ms=-1", 0)
	s.interrupt("replay a b --to u --repartition --in-order", s)
	s.firn("replay a b --to u --repartition", 0, "replayed 2000 records", "replayed 999 records")
	if got := s.numbers("u"); !slices.Equal(got, upTo(3000)) {
		t.Errorf("the target has %d records: %.200s", len(got), fmt.Sprint(got))
	}
}

func TestPaceHoldsAcrossTopicsAlsoAfterAResume(t *testing.T) {
	s := newSite(t)
	s.interleave(40)
	s.firn("topic create a-2 -p 4 -c retention.ms=-1", 0)
	s.firn("topic create b-2 -p 2 -c retention.ms=-1", 0)
	const line = "replay a b --to %t-2 --pace-group g --lead 9m"
	admin := kadm.NewClient(s.client())
	read := func(topic string) {
		ends, err := admin.ListCommittedOffsets(t.Context(), topic)
		s.must(err)
		s.must(admin.CommitAllOffsets(t.Context(), "g", ends.Offsets()))
	}
	step := func(want int) {
		t.Helper()
		s.await(fmt.Sprint(want, " records"), func() bool { return len(s.numbers("a-2 b-2")) >= want })
		if got := s.numbers("a-2 b-2 --in-order"); !slices.Equal(got, upTo(want)) {
			t.Fatalf("the targets have %v, want the first %d", got, want)
		}
	}
	_, stopFirst := s.background(line)
	step(10)
	read("a-2")
	read("b-2")
	step(20)
	read("a-2") // the job is still behind in the other topic
	s.firn("replay a b --to %t-3 --create", 0)
	step(20)
	stopFirst()
	ended, stop := s.background(line)
	s.firn("replay a b --to %t-4 --create", 0)
	step(20)
	read("b-2")
	step(30)
	read("b-2")
	read("a-2")
	step(40)
	s.await("the end", ended)
	if said, status := stop(); status != 0 {
		t.Errorf("status %d: %s", status, said)
	}
	s.has("a-2", s.read("a"))
	s.has("b-2", s.read("b"))
}

func TestAFieldNeedsToBeInOnlyOneOfTheTopics(t *testing.T) {
	s := newSite(t)
	s.firn("topic create orders payments", 0)
	for n := range 6 {
		s.write(&kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, `{"customer":{"id":%d}}`, 41+n%2)},
			&kgo.Record{Topic: "payments", Value: fmt.Appendf(nil, `{"customer_id":%d}`, 40+n%3)})
	}
	const either = " orders payments --where customer.id==42||customer_id==42"
	s.firn("replay"+either+" --to %t-2 --create", 0, "replayed 3 records", "replayed 2 records")
	if got := s.firn("consume"+either+" --in-order --count", 0); got != "5\n" {
		t.Errorf("consume counts %s", got)
	}
	s.firn("replay"+either+"||custmer==1 --to %t-2", 3, "no record has the field custmer")
	s.firn("consume"+either+"||custmer==1 --in-order", 3, "no record has the field custmer")
	s.firn("replay orders payments --where record.topic=='payments' --to %t-2 --dry-run", 0, "would replay 0 records",
		"would replay 6 records")
}

func TestScheduledReplayOfSeveralTopicsAddsTheNewRecordsOfEach(t *testing.T) {
	s := newSite(t)
	s.firn("topic create a b -p 2", 0)
	for run := range 3 {
		s.write(&kgo.Record{Topic: "a", Partition: int32(run % 2), Value: fmt.Append(nil, run)})
		if run != 1 {
			s.write(&kgo.Record{Topic: "b", Value: fmt.Append(nil, run)})
		}
		s.firn("replay a b --to %t-2 --create --since -1h --in-order", 0)
		s.has("a-2", s.read("a"))
		s.has("b-2", s.read("b"))
	}
}

func TestConsumeInOrderPrintsTheSameRecordsByTime(t *testing.T) {
	s := newSite(t, "firn.object.store=file://"+t.TempDir())
	s.interleave(3000)
	s.firn("topic create c -c retention.ms=-1", 0)
	s.firn("replay b --to c --repartition -o 0:5 -z zstd", 0) // these have the attributes of a transaction
	for _, flags := range []string{"-f json", "-f json --meta-only", "-f csv -p 0 -o -7", "--since 2023-11-15 --until 1h"} {
		plain, ordered := s.firn("consume a b c "+flags, 0), s.firn("consume a b c --in-order "+flags, 0)
		if plain == "" || !slices.Equal(slices.Sorted(strings.Lines(plain)), slices.Sorted(strings.Lines(ordered))) {
			t.Errorf("%s: got\n%.500s\nwant in any order\n%.500s", flags, ordered, plain)
		}
	}
	for topics, count := range map[string]int{"a b": 3000, "-r ^[ab]$": 3000, "a b -n 7": 7, "a b --from-bucket": 3000} {
		if got := s.numbers(topics + " --in-order"); !slices.Equal(got, upTo(count)) {
			t.Errorf("%s: got %d records: %.200s", topics, len(got), fmt.Sprint(got))
		}
	}
	if _, said, _ := s.run(t.Context(), "consume a b --in-order --count"); said != "3000\n" {
		t.Errorf("an ordered history gives %q", said)
	}
	late := minutes(1, 1)[0]
	late.Topic = "b"
	s.write(late)
	s.firn("consume a b --in-order --count", 0, "goes back in time at 1 record", "offset 500 of b partition 0")
	for _, flags := range []string{"--follow", "--group g", "--share g", "--isolation read_uncommitted"} {
		s.firn("consume a b --in-order "+flags, 2, "mutually exclusive")
	}
	s.firn("consume a b --in-order --scratch "+t.TempDir()+"/missing", 1, "needs scratch space")
}
