//go:build integration

package indexing

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

// requests counts the requests of a host for segments and indexes.
type requests struct {
	mu     sync.Mutex
	counts map[string]int // by operation and kind, such as "get idx"
}

// watch restarts the node, and counts its requests from then on.
func (s *site) watch() *requests {
	r := &requests{counts: map[string]int{}}
	s.Stop()
	s.Bucket = objectstoretest.NewFaulty(s.store, func(call objectstoretest.Call, _ objectstoretest.Fault) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, kind := range []string{"idx", "seg"} {
			if strings.Contains(fmt.Sprint(call), "/"+kind+"/") {
				r.counts[fmt.Sprint(call.Operation, " ", kind)]++
			}
		}
	})
	s.Start()
	return r
}

func (r *requests) of(kinds ...string) (counts []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, kind := range kinds {
		counts = append(counts, r.counts[kind])
	}
	return counts
}

// deleteRecords deletes all records but the last of each partition, and waits for garbage collection.
func (s *site) deleteRecords() {
	var offsets kadm.Offsets
	testbed.Try(s.Admin().ListEndOffsets(s.Ctx(), "t")).OrFail(s.T).Each(func(end kadm.ListedOffset) {
		offsets.AddOffset("t", end.Partition, end.Offset-1, -1)
	})
	testbed.Try(s.Admin().DeleteRecords(s.Ctx(), offsets)).OrFail(s.T)
	s.Eventually("segments", func() any { return s.objects(".seg") }, []string{})
}

func TestATopicWithoutTheSettingCostsOneListingForEachPartition(t *testing.T) {
	atSite(t, 1, nil, nil, func(s *site) {
		sent := s.watch()
		for range 3 {
			s.write(400)
			got, notes := s.consume(s.Host, "--key k7")
			s.Equal(fmt.Sprint("notes with ", len(got), " records"), notes, "")
			s.deleteRecords()
		}
		s.Equal("requests", sent.of("list idx", "get idx", "put idx", "delete idx"), []int{partitions, 0, 0, 0})

		// The collector must notice indexes although it never sees the setting.
		s.write(400)
		s.Must(s.Alter("t", "firn.index", "key"))
		s.awaitIndexed()
		s.Must(s.Alter("t", "firn.index", ""))
		s.Equal("indexes", len(s.indexes()), len(s.objects(".seg")))
		s.deleteRecords()
		s.Equal("indexes", s.indexes(), []string{})
	})
}

func TestABackfillKeepsItsRateAndIsNotRepeated(t *testing.T) {
	broker, topic := []string{"firn.tier.index.max.bytes.per.second=5000"}, []string{"firn.remote.pack=false"}
	atSite(t, 1, broker, topic, func(s *site) {
		s.write(1000)
		began := time.Now()
		s.Must(s.Alter("t", "firn.index", "key"))
		time.Sleep(10 * time.Second)
		if sum := s.coverage(); sum.IndexedBytes == 0 || sum.PendingBytes == 0 {
			s.Errorf("after 10 s, the coverage is %+v", sum)
		}
		s.expectFound(s.Host, "k7", "rules out the others")
		s.awaitIndexed()
		sum := s.coverage()
		if rate := float64(sum.IndexedBytes) / time.Since(began).Seconds(); rate < 4000 || rate > 7000 {
			s.Errorf("%d bytes were indexed at %.0f a second", sum.IndexedBytes, rate)
		}
		s.Equal("indexes", sum.Objects, len(s.objects(".seg")))
		s.Equal("usage", get[view.History](s, view.PathHistory).Total.IndexBytes, sum.Bytes)

		sent := s.watch()
		s.awaitIndexed()
		s.Equal("after a restart", sent.of("list idx", "get idx", "put idx"), []int64{partitions, sum.Objects, 0})
		s.Must(s.Alter("t", "firn.index", bothTerms))
		_, notes := s.consume(s.Host, "--header trace=3")
		testbed.ExpectWords(t, notes, "scanning all 1000 offsets; the index rules out none")
		s.awaitIndexed()
		s.Equal("after a new term", sent.of("put idx"), []int64{sum.Objects})
	})
}

func TestLocalSegmentsAreNotDownloaded(t *testing.T) {
	broker := []string{"firn.tier.index.max.bytes.per.second=1"}
	atSite(t, 1, broker, []string{"firn.index=key", "local.retention.ms=-2"}, func(s *site) {
		s.write(600)
		s.awaitIndexed()
		s.expectFound(s.Host, "k7", "rules out the others")
	})
}

func TestALookupHasDamagedIndexesRebuilt(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=key"}, func(s *site) {
		s.write(600)
		s.awaitIndexed()
		for i, name := range s.indexes() {
			data := s.read(name)
			data[len(data)-1]++
			s.put(name, data)
			if i == 0 {
				s.Must(s.store.Delete(s.Ctx(), name))
			}
		}
		s.expectFound(s.Host, "k7", "scanning all 600 offsets; the index rules out none")
		time.Sleep(time.Second)
		s.Equal("indexes", len(s.indexes()), len(s.objects(".seg")))
		s.expectFound(s.Host, "k7", "rules out the others")
	})
}

func indexPuts() objectstoretest.Predicate {
	return objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/idx/"))
}

func TestFailingIndexesHoldUpNothing(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=key"}, func(s *site) {
		s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.KeyContains("/idx/"), Then: objectstoretest.Refuse()})
		s.write(600)
		if sum := s.coverage(); sum.Error == "" || sum.PendingBytes == 0 {
			s.Errorf("the coverage is %+v", sum)
		}
		s.expectFound(s.Host, "k7", "rules out none")
		s.Bucket.SetRules()
		s.awaitIndexed()
		s.expectFound(s.Host, "k7", "rules out the others")
	})
}

func TestAnIndexThatArrivesAfterItsSegmentIsGoneIsDeleted(t *testing.T) {
	for name, remove := range map[string]func(*site){
		"retention": (*site).deleteRecords,
		"topic deletion": func(s *site) {
			s.DeleteTopic("t")
			s.Eventually("segments", func() any { return s.objects(".seg") }, []string{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, nil, nil, func(s *site) {
				s.write(400)
				s.Bucket.SetRules(objectstoretest.Rule{When: indexPuts(), Then: objectstoretest.Delay(40 * time.Second)})
				s.Must(s.Alter("t", "firn.index", "key"))
				time.Sleep(time.Second)
				remove(s)
				s.Equal("versions of indexes before the PUT ends", s.orphans(true), []string{})
				time.Sleep(45 * time.Second)
				s.Equal("versions of indexes", len(s.orphans(true)), 1)
				s.Equal("indexes", s.indexes(), []string{})
			})
		})
	}
}

// leak writes an index whose segment does not exist, as a crash after a late PUT would leave it.
func (s *site) leak() string {
	key := testbed.Try(segment.ParseIndexKey(s.indexes()[0])).OrFail(s.T)
	key.UploadID[0]++
	s.put(key.IndexKey(), s.read(s.indexes()[0]))
	return key.IndexKey()
}

func TestALeakedIndexIsReportedAndThenDeletedByTheNextLeader(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=key"}, func(s *site) {
		s.write(400)
		leaked := s.leak()
		s.Post(view.PathVerify+"?depth=listing", "")
		time.Sleep(5 * time.Second)
		_, text := s.HTTP(http.MethodGet, view.PathVerify, "")
		testbed.ExpectWords(t, text, leaked, "nothing refers to it")
		s.Equal("reported indexes", strings.Count(text, segment.IndexSuffix), 1)
		s.Crash(machine.LoseNothing)
		s.Start()
		s.awaitIndexed()
		s.Equal("orphans", s.orphans(false), []string{})
	})
}

func TestAnErasureLeavesNoVersionOfAnOldIndex(t *testing.T) {
	for _, terms := range []string{"key", ""} {
		atSite(t, 1, nil, []string{"firn.index=key"}, func(s *site) {
			s.write(600)
			s.awaitIndexed()
			before := s.indexes()
			s.Must(s.Alter("t", "firn.index", terms))
			s.leak()
			s.erase("k7")
			s.Equal("versions of indexes without a segment", s.orphans(true), []string{})
			if kept := s.indexes(); fmt.Sprint(kept) == fmt.Sprint(before) || terms != "" && len(kept) < len(before) {
				s.Errorf("the indexes were %v, and are %v", before, kept)
			}
		})
	}
}
