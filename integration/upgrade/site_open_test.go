//go:build (integration || release) && linux

package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/lake"
	"github.com/firnlog/firn/internal/feature"
)

// siteReleases have archives with every feature in use, at their highest feature level.
func siteReleases() []string { return []string{release04, release05, release06, release07, release08} }

// releasesSince returns a release and the later ones.
func releasesSince(commit string) []string {
	return siteReleases()[slices.Index(siteReleases(), commit):]
}

// unpackSite unpacks an archive of testdata/features.
func unpackSite(t *testing.T, commit, end string) *site {
	return unpackForSite(t, siteArchive(commit, end), siteSize(end))
}

// unpackForSite unpacks an archive for the binary of this tree, and starts no node.
func unpackForSite(t *testing.T, archive string, size int) *site {
	dir := t.TempDir()
	must(t, unpack(archive, dir))
	binary, err := filepath.Abs(cmp.Or(os.Getenv("FIRN_BIN"), "../../bin/firn"))
	must(t, err)
	return newSite(t, binary, dir, size)
}

// eachSite runs a test on some archives of every release, with only the source started.
func eachSite(t *testing.T, ends []string, test func(s *site)) {
	for _, commit := range siteReleases() {
		for _, end := range ends {
			t.Run(commit+"-"+end, func(t *testing.T) {
				s := unpackSite(t, commit, end)
				s.addContentOf(commit)
				s.start([]int{sourceID})
				test(s)
			})
		}
	}
}

// Data of 0.4 with undo, legal hold, packing, tables, exports, erasure, schema registry, share and streams groups, read
// replicas, links, ACLs: their state is kept, and they continue to work after an upgrade, at the newest level, and
// after a restore.
func TestEveryFeatureContinuesOnWhatAReleaseHasStored(t *testing.T) {
	eachSite(t, []string{stopped, killed, ofThree}, func(s *site) {
		s.start(s.ids())
		s.expectLevel(feature.Lowest)
		s.expectStored()
		s.expectStreamsMember()
		s.advance()

		s.raise()
		s.stop(s.ids()...)
		s.start(s.ids())
		s.expectStored()
		s.advance()
		s.finish()

		s.stop(s.ids()...)
		s.restore(0)
		s.awaitLevel(newestLevel)
		s.expectTopics()
		s.expectHealthy()
		s.expectLogin()
	})
}

func TestEveryFeatureIsRestoredFromTheBucketOfARelease(t *testing.T) {
	eachSite(t, []string{killed, ofThree}, func(s *site) {
		s.restore(0)
		s.firn("", "link resume old")
		s.expectLevel(feature.Lowest)
		s.expectStored()
		s.raise()
		s.advance()
		s.finish()
		s.expectLogin()
	})
}

func (s *site) expectTopics() {
	s.t.Helper()
	for _, topic := range slices.Sorted(maps.Keys(s.topics)) {
		s.expectValues(topic, s.topics[topic])
	}
}

// expectStored checks the state of every feature, and changes none.
func (s *site) expectStored() {
	s.t.Helper()
	s.awaitReplicas()
	s.expectTopics()
	if s.backup {
		awaitShown(s, 1, view.PathTier, "the backup is on", func(status view.TierStatus) bool {
			return status.Risk != nil && status.Risk.Backup.Enabled
		})
	}
	s.expectTable(peopleTopic, s.topics[peopleTopic])
	s.expectLevel11()
	s.expectAccess()
	s.expectCommitted(groupID, linkedTopic)
	s.expectCommitted(streamsGroup, packedTopic)
	awaitShown(s, 1, view.PathTier+"/"+packedTopic, "the first object is packed", func(objects view.TierObjects) bool {
		return len(objects.Entries) > 0 && objects.Entries[0].Packed
	})
	awaitShown(s, 1, view.PathUndo, "the deletions can be undone", func(undo view.Undo) bool {
		return len(undo.Topics) == 1 && undo.Topics[0].Topic == deletedTopic &&
			undo.Topics[0].Partitions[0].State == view.UndoComplete &&
			slices.ContainsFunc(undo.Records, func(r view.HiddenRecords) bool {
				return r.Topic == hiddenTopic && r.From == 0 && r.To == hiddenBelow
			})
	})
	if _, err := s.admin.DeleteTopic(s.t.Context(), heldTopic); !errors.Is(err, kerr.PolicyViolation) {
		s.t.Fatalf("the deletion of a topic under a legal hold: %v", err)
	}
	awaitShown(s, 1, view.PathErasures, "the first erasure has its receipt", func(all view.Erasures) bool {
		return len(all.Erasures) == 2 && all.Erasures[1].Receipt != nil && all.Erasures[1].Receipt.TableRows == oldSegments
	})
	awaitShown(s, 1, view.PathLinks+"/old", "the link follows", func(link view.Link) bool {
		return link.State == view.LinkFollowing
	})
	if got := s.firn("", "schema get --id 1"+s.registry()); !strings.Contains(got, `"Order"`) {
		s.t.Errorf("schema 1 is %s", got)
	}
}

func (s *site) expectCommitted(group, topic string) {
	s.t.Helper()
	s.await(group+" has its offset in "+topic, func(ctx context.Context) bool {
		offsets, _ := s.admin.FetchOffsets(ctx, group)
		return offsets[topic][0].At == committedOffset
	})
}

func (s *site) expectStreamsMember() {
	s.t.Helper()
	awaitShown(s, 1, view.PathGroups+"/"+streamsGroup, "the streams group has its member", func(group view.Group) bool {
		return group.Streams != nil && len(group.Streams.Threads) == 1 &&
			slices.Equal(group.Streams.Threads[0].Active, []string{"0_0", "1_0"})
	})
}

// expectLogin restarts the cluster with a SASL listener, where the stored user has the permissions of the stored ACL.
func (s *site) expectLogin() {
	s.t.Helper()
	s.stop(s.ids()...)
	s.guests = true
	s.start(s.ids())
	guest, err := kgo.NewClient(kgo.SeedBrokers(siteAddress(guestPort, s.size)),
		kgo.SASL(scram.Auth{User: "guest", Pass: guestPassword}.AsSha256Mechanism()))
	must(s.t, err)
	defer guest.Close()
	topics, err := kadm.NewClient(guest).ListTopics(s.t.Context())
	if err != nil || !slices.Equal(topics.Names(), []string{packedTopic}) {
		s.t.Errorf("guest sees the topics %v: %v", topics.Names(), err)
	}
}

func (s *site) expectAccess() {
	s.t.Helper()
	awaitShown(s, 1, view.PathUsers, "guest is a user", func(all view.Users) bool { return len(all.Users) == 1 })
	awaitShown(s, 1, view.PathQuotas, "guest has a quota", func(all view.Quotas) bool {
		return len(all.Quotas) == 1 &&
			all.Quotas[0].Quota == view.Quota{User: "guest", Key: "producer_byte_rate", Value: guestRate}
	})
}

func valuesOf(rows []lake.Row) (values []string) {
	slices.SortFunc(rows, func(a, b lake.Row) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, row := range rows {
		values = append(values, row.Value)
	}
	return values
}

func (s *site) expectTable(name string, want []string) {
	s.t.Helper()
	s.await("the table has each record once", func(ctx context.Context) bool {
		rows, err := lake.Rows(ctx, siteStore+"/lake/old/"+name)
		return err == nil && slices.Equal(valuesOf(rows), want)
	})
}

// advance gives every feature new work, and checks the result.
func (s *site) advance() {
	s.t.Helper()
	s.round++
	value := fmt.Sprint("round ", s.round)
	for topic := range s.topics {
		s.topics[topic] = append(s.topics[topic], value)
		switch topic {
		case attachedTopic, linkedTopic:
			s.source.send(topic, value)
		case ledgerTopic:
			must(s.t, s.begin(value).EndTransaction(s.t.Context(), kgo.TryCommit))
		default:
			s.send(topic, value)
		}
	}
	jobs := s.work(len(s.jobs)+1, func(string) kgo.AckStatus { return kgo.AckAccept })
	if want := append(s.jobs, value); !slices.Equal(jobs, want) {
		s.t.Errorf("the share group gets the jobs %q, not %q", jobs, want)
	}
	s.jobs = nil
	s.joinStreams()
	s.advanceRegistry()
	s.advanceCustomers()
	s.advanceExport()
	s.advanceCompaction()
	awaitShown(s, 1, view.PathErasures, "the second erasure is done", func(all view.Erasures) bool {
		return all.Erasures[0].State == view.ErasureDone && all.Erasures[0].Records == oldSegments
	})
	s.expectTopics()
	s.expectTable(peopleTopic, s.topics[peopleTopic])
	s.awaitInBucket(s.user, 1)
	s.expectHealthy()
}

func (s *site) advanceRegistry() {
	s.t.Helper()
	s.firn(schemaOf(s.round), "schema add orders-value -"+s.registry())
	var latest struct{ ID, Version int }
	must(s.t, json.Unmarshal([]byte(s.firn("", "schema get orders-value -f json"+s.registry())), &latest))
	if latest.Version != s.round+1 || latest.ID < latest.Version {
		s.t.Errorf("in round %d, the new schema is %+v", s.round, latest)
	}
}

func (s *site) advanceExport() {
	s.t.Helper()
	s.firn("", "export "+packedTopic+" --to "+siteDir+"/export")
	s.expectExportIn("export", s.topics[packedTopic])
}

func (s *site) expectExportIn(dir string, want []string) {
	s.t.Helper()
	if got := valuesOf(readExport[lake.Row](s.t, dir)); !slices.Equal(got, want) {
		s.t.Errorf("the export in %s has %.30q", dir, got)
	}
}

// advanceCompaction replaces the oldest value that is left.
func (s *site) advanceCompaction() {
	s.t.Helper()
	value := fmt.Sprint("replaced in round ", s.round)
	record := &kgo.Record{Topic: compactedTopic, Key: []byte(oldKey(s.round - 1)), Value: []byte(value)}
	must(s.t, s.client.ProduceSync(s.t.Context(), record).FirstErr())
	want := append(s.topics[compactedTopic][1:], value)
	s.topics[compactedTopic] = want
	s.await("the old value is compacted", func(context.Context) bool {
		s.firn("", "topic compact "+compactedTopic)
		return slices.Equal(s.read(compactedTopic, len(want)), want)
	})
}

// finish does what can be done only once: it undoes the deletions, ends the hold and promotes the link.
func (s *site) finish() {
	s.t.Helper()
	s.firn("", "undo records "+hiddenTopic)
	s.topics[hiddenTopic] = append(oldValues(hiddenTopic)[:hiddenBelow], s.topics[hiddenTopic]...)
	s.awaitOffsets(hiddenTopic, 0, oldRecords)
	s.firn("", "undo topic "+deletedTopic)
	s.topics[deletedTopic] = oldValues(deletedTopic)
	s.expectCommitted(groupID, deletedTopic)
	s.firn("", "topic alter "+heldTopic+" -c firn.hold=false")
	s.firn("", "topic delete "+heldTopic)
	delete(s.topics, heldTopic)
	s.firn("", "link promote old")
	s.send(linkedTopic, "promoted")
	s.topics[linkedTopic] = append(s.topics[linkedTopic], "promoted")
	s.expectTopics()
	s.awaitInBucket(s.user, 1)
	s.firn("", "tier verify")
	s.expectHealthy()
}
