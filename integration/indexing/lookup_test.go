//go:build integration

package indexing

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/replay"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestAReadReplicaUsesTheIndexesAndWritesNone(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=key", "firn.remote.roll.ms=1000"}, func(s *site) {
		s.write(600)
		time.Sleep(5 * time.Second)
		s.awaitIndexed()
		s.Stop()
		s.Must(s.store.Delete(s.Ctx(), s.indexes()[0]))
		own, before := objectstore.NewMemory(), s.indexes()
		replica := s.NewHost("replica", own)
		replica.Equip = func(d *firn.Dependencies) { d.Sources = func(string) objectstore.Bucket { return s.store } }
		replica.Start()
		status, err := replica.Inspect().Attachments().Attach(s.Ctx(), attach.Request{URL: "s3://source"})
		s.Must(err)
		s.Equal("error", status.Error, "")
		time.Sleep(3 * time.Second)
		s.expectFound(replica, "k7", "rules out the others")
		time.Sleep(time.Minute)
		s.Equal("the source's indexes", s.indexes(), before)
		s.Equal("the replica's indexes", testbed.CountObjects(t, own, ".idx"), 0)
	})
}

func TestARestoredClusterUsesAndCompletesTheIndexes(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=key"}, func(s *site) {
		s.write(600)
		s.awaitIndexed()
		before := s.indexes()
		s.Must(s.store.Delete(s.Ctx(), before[0]))
		s.restore()
		s.awaitIndexed()
		s.Equal("indexes, with those of the segments from the backup", len(s.indexes()), len(before)+partitions)
		isNew := func(key string) bool { return !slices.Contains(before, key) }
		s.Equal("the earlier indexes", slices.DeleteFunc(s.indexes(), isNew), before)
		s.expectFound(s.Host, "k7", "rules out the others")
		s.DeleteTopic("t")
		s.Eventually("indexes of the deleted topic", func() any { return s.indexes() }, []string{})
	})
}

func TestASlowLookupContinuesInFurtherRequests(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=key", "internal.segment.bytes=2800"}, func(s *site) {
		s.write(7000)
		s.awaitIndexed()
		_, want := s.consume(s.Host, "--key absent")
		slow := objectstoretest.Rule{When: objectstoretest.KeyContains("/idx/"), Then: objectstoretest.Delay(3 * time.Second)}
		s.Bucket.SetRules(slow)
		_, got := s.consume(s.Host, "--key absent")
		s.Equal(fmt.Sprint("the note with ", len(s.indexes()), " slow indexes"), got, want)
		testbed.ExpectWords(t, got, "rules out the others")
	})
}

func TestReplayUsesTheIndex(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=" + bothTerms}, func(s *site) {
		s.write(1000)
		s.awaitIndexed()
		replayed := func(target, flags string) (values []string, notes string) {
			s.Create(target, partitions)
			_, notes, err := run(cli.WithDial(s.Ctx(), s.Dial), replay.Command(), strings.Fields(
				"t --from-brokers --brokers n0:9092 --scratch "+t.TempDir()+" --to "+target+" "+flags)...)
			s.Must(err)
			return sortedLines(strings.ReplaceAll(s.Read(target, kgo.FetchIsolationLevel(kgo.ReadCommitted())), " ", "\n") + "\n"), notes
		}
		got, notes := replayed("a", "--key k7")
		want, _ := replayed("b", "--filter-key ^k7$")
		s.Equal("replayed records", got, want)
		if len(got) < 3 {
			s.Errorf("replayed only %q", got)
		}
		testbed.ExpectWords(t, notes, "of 1000 offsets; the index rules out the others")
	})
}

// Compaction changes the local and the remote copy at different times, and fetches prefer the local one.
func TestLocalRecordsOfACompactedTopicAreScanned(t *testing.T) {
	topic := []string{"firn.index=key", "local.retention.ms=-2", "cleanup.policy=compact", "min.compaction.lag.ms=3600000"}
	atSite(t, 1, nil, topic, func(s *site) {
		s.write(600)
		s.awaitIndexed()
		s.expectFound(s.Host, "k7", "rules out none")
		s.Must(s.Alter("t", "local.retention.ms", "1"))
		time.Sleep(5 * time.Second)
		s.expectFound(s.Host, "k7", "rules out the others")
	})
}

func TestAMisspelledFieldIsReportedAlthoughTheIndexRulesOutEverything(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=value:customer.id,value:custmer.id"}, func(s *site) {
		s.write(1000)
		s.awaitIndexed()
		_, notes := s.consume(s.Host, "-p 0 -o 0:100 --where customer.id==9999")
		testbed.ExpectWords(t, notes, "scanning 0 of 100 offsets")
		_, notes, err := run(cli.WithDial(s.Ctx(), s.Dial), consume.Command(),
			strings.Fields("t --brokers n0:9092 -p 0 -o 0:100 --where custmer.id==1")...)
		testbed.ExpectWords(t, fmt.Sprint(notes, err), "scanning 0 of 100 offsets", "no record has the field custmer.id")
	})
}

func TestAnIndexIsRebuiltOnceItsSchemasAreKnown(t *testing.T) {
	atSite(t, 1, []string{"firn.registry.listener=n0:8081"}, []string{"firn.index=value:n"}, func(s *site) {
		client := s.Client()
		for n := range byte(200) {
			s.Must(client.ProduceSync(s.Ctx(), &kgo.Record{Topic: "t", Value: []byte{0, 0, 0, 0, 1, n % 64 * 2}}).FirstErr())
		}
		time.Sleep(9 * time.Second)
		s.awaitIndexed()
		if sum := s.coverage(); sum.IndexedBytes == 0 || sum.UndecodableBytes != sum.IndexedBytes {
			s.Fatalf("without the schema: %+v", sum)
		}
		transport := &http.Transport{DisableKeepAlives: true, DialContext: s.Dial}
		registry := testbed.Try(sr.NewClient(sr.URLs("http://n0:8081"), sr.HTTPClient(&http.Client{Transport: transport})))
		testbed.Try(registry.OrFail(t).RegisterSchema(s.Ctx(), "t-value", testbed.NamedSchema("n"), -1, -1)).OrFail(t)
		s.Stop()
		s.Start()
		s.awaitIndexed()
		s.Equal("undecodable bytes", s.coverage().UndecodableBytes, int64(0))
	})
}

func TestALookupRequiresRead(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"firn.index": "key"}))
		allow := func(operation kadm.ACLOperation) {
			acl := kadm.NewACLs().Allow("User:alice").AllowHosts("*").Topics("t").Operations(operation).
				ResourcePatternType(kadm.ACLPatternLiteral)
			c.Must(testbed.Try(c.Admin().CreateACLs(c.Ctx(), acl)).OrFail(t)[0].Err)
			time.Sleep(time.Second)
		}
		allow(kadm.OpDescribe)
		alice := c.AliceAt(1)
		topics := testbed.Try(kadm.NewClient(alice).ListTopics(c.Ctx(), "t")).OrFail(t)
		index := records.LeaderIndex{Client: alice, Topic: topics["t"]}
		lookup := skip.Lookup{Terms: []skip.Term{{Name: skip.KeyTerm, Value: []byte("k")}}, To: 10}
		_, _, err := index.ListOffset(c.Ctx(), -2, nil)
		c.Must(err)
		_, err = index.Lookup(c.Ctx(), lookup)
		c.Rejected(err, kerr.TopicAuthorizationFailed, "")
		allow(kadm.OpRead)
		testbed.Try(index.Lookup(c.Ctx(), lookup)).OrFail(t)
	})
}

func TestTheHTTPSearchUsesTheIndex(t *testing.T) {
	atSite(t, 1, nil, []string{"firn.index=" + bothTerms}, func(s *site) {
		s.write(1000)
		s.awaitIndexed()
		for query, flags := range map[string]string{
			"exact_key=k7": "--filter-key ^k7$", "exact_header=trace%3D12": "--filter-header trace=^12$",
		} {
			want, _ := s.consume(s.Host, flags)
			_, text := s.HTTP(http.MethodGet, view.PathMessages+"/t/download?start=oldest&"+query, "")
			s.Equal("download of "+query, sortedLines(text), want)
			for _, start := range []string{"oldest", "newest"} {
				_, text = s.HTTP(http.MethodGet, view.PathMessages+"/t?start="+start+"&"+query, "")
				s.Equal("messages in "+text, strings.Count(text, `"offset":`), len(want))
				testbed.ExpectWords(t, text, "of 1000 offsets; the index rules out the others")
			}
		}
	})
}
