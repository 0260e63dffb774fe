//go:build integration

package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

// transact sends records in a transaction and ends it.
func transact(s *testbed.Scenario, client *kgo.Client, how kgo.TransactionEndTry, values ...string) error {
	s.Helper()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	for _, value := range values {
		if err := client.ProduceSync(s.Ctx(), kgo.StringRecord(value)).FirstErr(); err != nil {
			return errors.Join(err, client.EndTransaction(s.Ctx(), kgo.TryAbort))
		}
	}
	return client.EndTransaction(s.Ctx(), how)
}

// A fenced producer learns it by a code that its version knows.
//
// A pitfall for brokers: PRODUCER_FENCED is sent in versions that lack it. Correct behaviour: INVALID_PRODUCER_EPOCH is
// sent for InitProducerId below 4 and other APIs below 2.
func TestTransactionFencingErrorDependsOnVersion(t *testing.T) {
	testbed.InScenario(t, 2, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		raw := s.RawTransactions("payments")
		zombie := raw.Begin(2, -1, -1)
		owner := raw.Begin(2, -1, -1)
		if zombie.ErrorCode != 0 || owner.ProducerID != zombie.ProducerID || owner.ProducerEpoch != zombie.ProducerEpoch+1 {
			t.Fatalf("begun: %+v, then %+v", zombie, owner)
		}
		for version := int16(0); version <= 5; version++ {
			want := kerr.ProducerFenced
			if version < 2 {
				want = kerr.InvalidProducerEpoch
			}
			name := "v" + strconv.Itoa(int(version))
			s.ExpectCode("AddPartitionsToTxn "+name, raw.Add(version, zombie.ProducerID, zombie.ProducerEpoch, "events"), want)
			s.ExpectCode("EndTxn "+name, raw.End(version, zombie.ProducerID, zombie.ProducerEpoch, true).ErrorCode, want)
			if version <= 4 {
				s.ExpectCode("AddOffsetsToTxn "+name, raw.AddOffsets(version, zombie.ProducerID, zombie.ProducerEpoch), want)
			}
			s.ExpectCode("AddPartitionsToTxn of another's id", raw.Add(version, 999, 0, "events"), kerr.InvalidProducerIDMapping)
		}
		stale := raw.Begin(3, zombie.ProducerID, int64(zombie.ProducerEpoch))
		s.ExpectCode("InitProducerId v3", stale.ErrorCode, kerr.InvalidProducerEpoch)
		stale = raw.Begin(4, zombie.ProducerID, int64(zombie.ProducerEpoch))
		s.ExpectCode("InitProducerId v4", stale.ErrorCode, kerr.ProducerFenced)
		bumped := raw.Begin(4, owner.ProducerID, int64(owner.ProducerEpoch))
		if bumped.ErrorCode != 0 || bumped.ProducerEpoch != owner.ProducerEpoch+1 {
			t.Errorf("bumped by its owner: %+v", bumped)
		}
	})
}

func TestTransactionAddsPartitionsAtomically(t *testing.T) {
	testbed.InScenario(t, 3, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		raw := s.RawTransactions("payments")
		producer := raw.Begin(4, -1, -1)
		request := kmsg.NewPtrAddPartitionsToTxnRequest()
		request.TransactionalID, request.ProducerID, request.ProducerEpoch = raw.ID, producer.ProducerID, producer.ProducerEpoch
		request.Topics = []kmsg.AddPartitionsToTxnRequestTopic{
			{Topic: "events", Partitions: []int32{0, 7}}, {Topic: "__transaction_state", Partitions: []int32{0}},
		}
		answer := raw.Ask(3, request).(*kmsg.AddPartitionsToTxnResponse)
		s.ExpectCode("there", answer.Topics[0].Partitions[0].ErrorCode, kerr.OperationNotAttempted)
		s.ExpectCode("not there", answer.Topics[0].Partitions[1].ErrorCode, kerr.UnknownTopicOrPartition)
		s.ExpectCode("internal", answer.Topics[1].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed)
		s.ExpectCode("commit of what has not begun", raw.End(4, producer.ProducerID, producer.ProducerEpoch, true).ErrorCode,
			kerr.InvalidTxnState)
		s.ExpectCode("without an id", testbed.RawTransactions{Scenario: s, ID: ""}.End(5, 1, 0, true).ErrorCode, kerr.InvalidRequest)
		s.ExpectCode("offsets", raw.AddOffsets(3, producer.ProducerID, producer.ProducerEpoch), nil)
		s.ExpectCode("abort", raw.End(4, producer.ProducerID, producer.ProducerEpoch, false).ErrorCode, nil)
	})
}

// An EndTxn whose answer got lost is repeated, and what is acknowledged is visible exactly once.
//
// A commit can be retried after a lost response, and its records appear once.
func TestTransactionCommitCanBeRetried(t *testing.T) {
	testbed.InScenario(t, 7, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		client := s.Transactional("payments")
		raw := testbed.RawTransactions{Scenario: s, ID: "payments"}
		var want []string
		for i := range 20 {
			id, epoch, err := client.ProducerID(s.Ctx())
			testbed.Must(t, err)
			value := fmt.Sprint("event ", i)
			testbed.Must(t, transact(s, client, kgo.TryCommit, value))
			want = append(want, value)
			again := raw.End(5, id, epoch, true)
			if again.ErrorCode != 0 || again.ProducerID != id || again.ProducerEpoch != epoch+1 {
				t.Fatalf("commit %d again: %+v", i, again)
			}
			s.ExpectCode("the opposite", raw.End(5, id, epoch, false).ErrorCode, kerr.InvalidTxnState)
		}
		if got := s.CommittedValues("events"); !slices.Equal(got, want) {
			t.Errorf("read %q", got)
		}
	})
}

// A transaction past its time is aborted, and its producer is refused from then on.
func TestTransactionTimeoutFencesProducer(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		client := s.Transactional("payments", kgo.TransactionTimeout(time.Second))
		id, epoch, err := client.ProducerID(s.Ctx())
		testbed.Must(t, err)
		testbed.Must(t, client.BeginTransaction())
		testbed.Must(t, client.ProduceSync(s.Ctx(), kgo.StringRecord("late")).FirstErr())
		s.Sleep(5 * time.Second)
		raw := testbed.RawTransactions{Scenario: s, ID: "payments"}
		s.ExpectCode("EndTxn v4", raw.End(4, id, epoch, true).ErrorCode, kerr.ProducerFenced)
		s.ExpectCode("EndTxn v5", raw.End(5, id, epoch, true).ErrorCode, kerr.ProducerFenced)
		s.ExpectCode("AddPartitionsToTxn", raw.Add(3, id, epoch, "events"), kerr.ProducerFenced)
		if err := client.ProduceSync(s.Ctx(), kgo.StringRecord("later")).FirstErr(); err == nil {
			t.Error("records of a transaction past its time are taken")
		}
		if got := s.CommittedValues("events"); len(got) != 0 {
			t.Errorf("read %q", got)
		}
		next := s.Transactional("payments")
		testbed.Must(t, transact(s, next, kgo.TryCommit, "in time"))
		if got := s.CommittedValues("events"); !slices.Equal(got, []string{"in time"}) {
			t.Errorf("read %q", got)
		}
	})
}

// TestTransactionOfFencedProducerDoesNotDisturbSuccessor: both have begun, the old one sends a record with a sequence
// that its successor has used already, and is refused. The successor goes on with its next one.
func TestTransactionOfFencedProducerDoesNotDisturbSuccessor(t *testing.T) {
	testbed.InScenario(t, 8, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		send := func(client *kgo.Client, value string) error {
			return client.ProduceSync(s.Ctx(), kgo.StringRecord(value)).FirstErr()
		}
		old, successor := s.Transactional("payments"), s.Transactional("payments")
		testbed.Must(t, old.BeginTransaction())
		testbed.Must(t, send(old, "lost"))
		testbed.Must(t, successor.BeginTransaction())
		testbed.Must(t, send(successor, "first"))
		testbed.Must(t, send(successor, "second"))
		if err := send(old, "late"); err == nil {
			t.Error("records of a fenced producer are taken")
		}
		testbed.Must(t, send(successor, "third"))
		testbed.Must(t, successor.EndTransaction(s.Ctx(), kgo.TryCommit))
		if got, want := s.CommittedValues("events"), []string{"first", "second", "third"}; !slices.Equal(got, want) {
			t.Errorf("read %q, want %q", got, want)
		}
	})
}

// TestTransactionSurvivesCrashes commits and aborts while the broker crashes at moments of its own choice. What was
// acknowledged is there, each transaction is whole, and none is there twice.
func TestTransactionSurvivesCrashes(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InScenario(t, seed, nil, func(s *testbed.Scenario) {
				s.CreateTopic("events", 1, nil)
				const rounds = 8
				acknowledged, unknown := map[string]bool{}, map[string]bool{}
				var crashed <-chan struct{}
				for round := range rounds {
					client := s.Transactional("payments")
					for i := range 4 {
						name := fmt.Sprintf("%d.%d", round, i)
						switch ended := transact(s, client, kgo.TransactionEndTry(i%2 == 0), name+" first", name+" second"); {
						case ended != nil:
							unknown[name] = i%2 == 0
						case i%2 == 0:
							acknowledged[name] = true
						}
						if i == round%4 {
							crashed = crashSoon(s, time.Duration(s.Random.IntN(4000))*time.Microsecond)
						}
					}
					<-crashed
					client.Close()
				}
				wantWhole(s.Clients, s.CommittedValues("events"), acknowledged, unknown)
			})
		})
	}
}

// crashSoon crashes the broker after a while, and starts it again a second later. The channel is closed then.
func crashSoon(s *testbed.Scenario, after time.Duration) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		time.Sleep(after)
		s.PowerOff(testbed.LoseAnything)
		time.Sleep(time.Second)
		s.Revive()
	}()
	return done
}

// wantWhole checks what readers of committed records see of transactions of two records each.
func wantWhole(b *testbed.Clients, read []string, acknowledged, unknown map[string]bool) {
	b.Helper()
	seen := map[string][]string{}
	for _, value := range read {
		name, part, _ := strings.Cut(value, " ")
		seen[name] = append(seen[name], part)
	}
	for name, parts := range seen {
		if !slices.Equal(parts, []string{"first", "second"}) {
			b.Errorf("transaction %s is seen as %q", name, parts)
		}
		if !acknowledged[name] && !unknown[name] {
			b.Errorf("transaction %s was aborted and is seen", name)
		}
	}
	for name := range acknowledged {
		if seen[name] == nil {
			b.Errorf("transaction %s is acknowledged and not seen", name)
		}
	}
}

func TestTransactionIsListedAndDescribed(t *testing.T) {
	testbed.InScenario(t, 6, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		idle, busy := s.Transactional("idle"), s.Transactional("busy")
		testbed.Must(t, transact(s, idle, kgo.TryCommit, "x"))
		testbed.Must(t, busy.BeginTransaction())
		testbed.Must(t, busy.ProduceSync(s.Ctx(), kgo.StringRecord("y")).FirstErr())
		s.Restart()
		admin := s.Admin()
		listed := testbed.Try(admin.ListTransactions(s.Ctx(), nil, nil)).OrFail(t)
		states := map[string]string{}
		listed.Each(func(one kadm.ListedTransaction) { states[one.TxnID] = one.State })
		if len(states) != 2 || states["idle"] != "CompleteCommit" || states["busy"] != "Ongoing" {
			t.Errorf("listed %v", states)
		}
		described := testbed.Try(admin.DescribeTransactions(s.Ctx(), "busy", "nobody")).OrFail(t)
		if one := described["busy"]; one.Err != nil || one.TimeoutMillis != 60000 || !one.Topics.Lookup("events", 0) {
			t.Errorf("described %+v", one)
		}
		if one := described["nobody"]; !errors.Is(one.Err, kerr.TransactionalIDNotFound) {
			t.Errorf("described %+v", one)
		}
		request := kmsg.NewPtrListTransactionsRequest()
		request.StateFilters, request.TransactionalIDPattern = []string{"Ongoing", "Sleepy"}, kmsg.StringPtr("b.*")
		raw := testbed.RawTransactions{Scenario: s, ID: ""}
		filtered := raw.Ask(2, request).(*kmsg.ListTransactionsResponse)
		if len(filtered.TransactionStates) != 1 || filtered.TransactionStates[0].TransactionalID != "busy" ||
			!slices.Equal(filtered.UnknownStateFilters, []string{"Sleepy"}) {
			t.Errorf("filtered: %+v", filtered)
		}
		request.TransactionalIDPattern = kmsg.StringPtr("(")
		s.ExpectCode("no expression", raw.Ask(2, request).(*kmsg.ListTransactionsResponse).ErrorCode, kerr.InvalidRegularExpression)
	})
}

// TestFindCoordinatorReturnsReadyCoordinator: several clients of a fresh node ask at once, and use it at once.
func TestFindCoordinatorReturnsReadyCoordinator(t *testing.T) {
	testbed.InScenario(t, 9, nil, func(s *testbed.Scenario) {
		s.OnFile = func(op vfs.Op) { // a disk that takes its time, so that some come while the first one waits
			if op.Kind == vfs.OpMkdirAll {
				time.Sleep(time.Millisecond)
			}
		}
		s.Restart()
		s.CreateTopic("events", 1, nil)
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 8) // which names topics
		var clients sync.WaitGroup
		for i := range 20 {
			client := s.Client(kgo.RequestRetries(0), kgo.MaxVersions(versions))
			clients.Go(func() {
				time.Sleep(time.Duration(i) * 100 * time.Microsecond)
				name, kind := fmt.Sprint("name ", i), int8(i%2)
				find := kmsg.NewPtrFindCoordinatorRequest()
				find.CoordinatorKeys, find.CoordinatorType = []string{name}, kind
				found, err := client.Broker(1).Request(s.Ctx(), find)
				if err != nil {
					t.Error(err)
					return
				}
				if code := found.(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode; code != 0 {
					t.Errorf("client %d is not told: %v", i, kerr.ErrorForCode(code))
					return
				}
				if err := useCoordinator(s.Ctx(), client, kind, name); err != nil {
					t.Errorf("client %d does not find the coordinator of kind %d where it was told: %v", i, kind, err)
				}
			})
		}
		clients.Wait()
	})
}

// useCoordinator commits for a group, or begins a producer.
func useCoordinator(ctx context.Context, client *kgo.Client, kind int8, name string) error {
	if kind == 1 {
		begin := kmsg.NewPtrInitProducerIDRequest()
		begin.TransactionalID, begin.TransactionTimeoutMillis, begin.ProducerID, begin.ProducerEpoch = &name, 1000, -1, -1
		answer, err := client.Broker(1).Request(ctx, begin)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.(*kmsg.InitProducerIDResponse).ErrorCode)
	}
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Generation = name, -1
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: "events", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}},
	}}
	answer, err := client.Broker(1).Request(ctx, commit)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestTransactionListBoundsItsPattern(t *testing.T) {
	testbed.InScenario(t, 6, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		testbed.Must(t, transact(s, s.Transactional("a"), kgo.TryCommit, "x"))
		list := func(pattern string) *kmsg.ListTransactionsResponse {
			request := kmsg.NewPtrListTransactionsRequest()
			request.TransactionalIDPattern = &pattern
			return testbed.RawTransactions{Scenario: s, ID: ""}.Ask(2, request).(*kmsg.ListTransactionsResponse)
		}
		s.ExpectCode("a large pattern", list(strings.Repeat("a{1000}", 30)).ErrorCode, kerr.InvalidRegularExpression)
		if listed := list(`\Qa`); len(listed.TransactionStates) != 1 {
			t.Errorf("a pattern that ends inside a quote: %+v", listed)
		}
	})
}

// Leaders and coordinators die while a transaction is open. Each ends as its producer wants it, and nobody who reads
// committed records waits for one that is over.
//
//suite:race
func TestTransactionEndsAlthoughLeadersCrash(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
		producer := c.Client(kgo.TransactionalID("id"), kgo.TransactionTimeout(5*time.Minute))
		var want []string
		for round := range 6 {
			c.Must(producer.BeginTransaction())
			for i := range 5 {
				value := fmt.Sprintf("%d.%d", round, i)
				c.Produce(producer, &kgo.Record{Topic: "t", Value: []byte(value)})
				if round != 2 {
					want = append(want, value)
				}
			}
			dies := c.LeaderOf("t", 0)
			if round%2 == 1 {
				found := c.Admin().FindTxnCoordinators(c.Ctx(), "id")
				c.Must(found.Error())
				dies = int(found["id"].NodeID)
			}
			c.Crash(machine.LoseNothing, dies)
			c.Within(time.Minute, "others have taken over", func() bool {
				found := c.Admin().FindTxnCoordinators(c.Ctx(), "id")
				return c.LeaderOf("t", 0) != dies && found.Error() == nil && int(found["id"].NodeID) != dies
			})
			// The client picks a random broker to find the coordinator, and gives up if it dials the dead one twice.
			c.Within(time.Minute, "the producer has forgotten the dead broker", func() bool {
				metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Ctx(), producer)
				return err == nil && !slices.ContainsFunc(metadata.Brokers, func(b kmsg.MetadataResponseBroker) bool {
					return int(b.NodeID) == dies
				})
			})
			c.Must(producer.EndTransaction(c.Ctx(), kgo.TransactionEndTry(round != 2)))
			c.Begin(dies)
			c.AwaitInSync("t")
			c.AwaitInSync("__transaction_state")
		}
		if got := c.CommittedValues("t"); !slices.Equal(got, want) {
			c.Errorf("committed are %q, want %q", got, want)
		}
	})
}
