//go:build release && linux

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
)

// TestMakeTheArchivesOfEveryFeature does so once, for each release.
func TestMakeTheArchivesOfEveryFeature(t *testing.T) {
	if *releaseCommit == "" {
		t.Skip("`make released-data` makes archives")
	}
	fills := map[string]func(*site){
		stopped: (*site).fill, killed: (*site).fill, ofThree: (*site).fill, recovered: (*site).fillRecovered,
		withTables: (*site).fillStoredTables, interrupted: (*site).fillInterrupted,
	}
	for end, fill := range fills {
		t.Run(end, func(t *testing.T) {
			archive, err := filepath.Abs(siteArchive(*releaseCommit, end))
			must(t, err)
			if _, err := os.Stat(archive); err == nil {
				t.Fatalf("%s is there: what a release has stored does not change", archive)
			}
			dir := t.TempDir()
			s := newSite(t, *releaseBinary, dir, siteSize(end))
			fill(s)
			if end == stopped {
				s.stop(1)
			}
			for _, node := range s.nodes {
				node.Kill()
			}
			for _, node := range s.nodes {
				must(t, os.Remove(filepath.Join(node.Dir, "firn.out")))
			}
			must(t, os.MkdirAll(filepath.Dir(archive), 0o755))
			if err := pack(archive, dir); err != nil {
				t.Fatal(errors.Join(err, os.Remove(archive)))
			}
		})
	}
}

// fill starts the nodes and stores the content. It leaves an erasure running and a transaction open.
func (s *site) fill() {
	s.start([]int{sourceID})
	s.source.writeTopic(attachedTopic)
	s.source.writeTopic(linkedTopic)
	s.source.commit(groupID, linkedTopic)
	s.awaitInBucket(s.source, sourceID)

	s.guests = true
	s.start(s.ids())
	s.awaitVoters(s.size)
	s.addContentOf(*releaseCommit)
	s.fillAccess()
	s.stop(s.ids()...)
	s.guests = false
	s.start(s.ids())
	s.firn("", "tier attach "+sourceStore+" --topics "+attachedTopic)
	s.firn("", "link create old --topics "+linkedTopic+" --from "+s.source.broker)
	for _, topic := range []string{packedTopic, hiddenTopic, deletedTopic, heldTopic, peopleTopic, erasingTopic} {
		s.writeTopic(topic, "local.retention.ms=1000")
	}
	s.writeTopic(compactedTopic, "cleanup.policy=compact")
	s.fillLevel11()
	s.create(ledgerTopic)
	must(s.t, s.begin("a", "b").EndTransaction(s.t.Context(), kgo.TryCommit))
	must(s.t, s.begin("c", "d").EndTransaction(s.t.Context(), kgo.TryAbort))
	must(s.t, s.begin("e", "f").EndTransaction(s.t.Context(), kgo.TryCommit))
	s.fillGroups()
	s.firn(schemaOf(0), "schema add orders-value -"+s.registry())
	s.awaitInBucket(s.user, 1)

	s.firn("", "topic compact "+compactedTopic)
	s.firn("", "export "+packedTopic+" --to "+siteDir+"/export")
	s.firn("", "topic alter "+heldTopic+" -c firn.hold=true")
	s.firn("", "topic alter "+peopleTopic+" -c firn.export.table=old.people -c firn.export.interval.ms=1000")
	s.expectTable(peopleTopic, oldValues(peopleTopic))
	s.firn(erasedKey+"\n", "erase "+peopleTopic+" --keys - --wait")
	deleted, err := s.admin.DeleteRecords(s.t.Context(), kadm.Offsets{hiddenTopic: {0: {At: hiddenBelow}}})
	must(s.t, errors.Join(err, deleted.Error()))
	s.commit(groupID, deletedTopic)
	s.firn("", "topic delete "+deletedTopic)
	s.awaitInBucket(s.user, 1)

	s.stop(s.ids()...)
	s.start(s.ids(), "firn.tier.gc.grace.ms=900000") // which holds up the next erasure
	s.awaitReplicas()
	s.firn(erasedKey+"\n", "erase "+erasingTopic+" --keys -")
	awaitShown(s, 1, view.PathErasures, "the erasure waits for the old objects", func(all view.Erasures) bool {
		return all.Erasures[0].State == "collecting"
	})
	s.expectStored()
	s.awaitInBucket(s.user, 1)
	s.expectHealthy()
	s.begin("g", "h")
	// The newest restore point has the open transaction.
	awaitShown(s, 1, view.PathTier, "the backup has all records", func(status view.TierStatus) bool {
		return status.Risk != nil && status.Risk.AgeMs == 0
	})
}

// writeImportedRows writes each row to a file of its own, and returns their directory. An import stores the paths.
func (s *site) writeImportedRows() string {
	dir := filepath.Join(siteDir, "rows")
	must(s.t, os.MkdirAll(dir, 0o755))
	for n, row := range importedRows() {
		must(s.t, os.WriteFile(filepath.Join(dir, fmt.Sprint(n, ".jsonl")), []byte(row+"\n"), 0o644))
	}
	return dir
}

// fillLevel11 stores an index, markers with old timestamps, and a table without a field.
func (s *site) fillLevel11() {
	s.create(indexedTopic, "firn.index=key,header:n", "local.retention.ms=1000", "max.message.bytes=8388608")
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.DefaultProduceTopic(indexedTopic), kgo.ManualFlushing(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(8<<20), kgo.UnknownTopicRetries(-1))
	must(s.t, err)
	defer producer.Close()
	var first kgo.FirstErrPromise
	for n, value := range indexedValues() { // one batch, so that they share a segment
		producer.Produce(s.t.Context(), &kgo.Record{
			Key: []byte(oldKey(n)), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, n)}},
		}, first.Promise())
	}
	must(s.t, errors.Join(producer.Flush(s.t.Context()), first.Err()))

	s.create(markedTopic, "local.retention.ms=1000")
	s.firn("", "import "+markedTopic+" "+s.writeImportedRows()+" --time time")

	s.create(customersTopic)
	s.sendCustomer()
	s.firn("", "topic alter "+customersTopic+" -c firn.export.table=old."+customersTopic+" -c firn.export.schema=infer "+
		"-c firn.export.interval.ms=1000 -c firn.export.exclude=email -c firn.export.schema.context=.eu")
}

func (u *user) commit(group, topic string) {
	u.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, committedOffset, -1)
	must(u.t, u.admin.CommitAllOffsets(u.t.Context(), group, offsets))
}

func (s *site) fillAccess() {
	ctx := s.t.Context()
	users, err := s.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
		{User: "guest", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: guestPassword},
	})
	must(s.t, errors.Join(err, users.Error()))
	s.moveGuestACL(heldTopic, packedTopic)
	quotas, err := s.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("guest")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: guestRate}},
	}})
	must(s.t, err)
	must(s.t, quotas[0].Err)
}

func (s *site) fillGroups() {
	s.create(jobsTopic)
	var jobs []*kgo.Record
	for job := range strings.FieldsSeq(allJobs) {
		jobs = append(jobs, kgo.StringRecord(job))
	}
	s.writeBatches(jobsTopic, jobs)
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
		},
	}}}
	response, err := request.RequestWith(s.t.Context(), s.client)
	must(s.t, err)
	must(s.t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
	s.work(len(jobs), func(job string) kgo.AckStatus {
		switch {
		case slices.Contains(unfinishedJobs(), job):
			return kgo.AckRelease
		case job == "4":
			return kgo.AckReject
		}
		return kgo.AckAccept
	})

	s.commit(streamsGroup, packedTopic) // the first member converts the empty group
	s.joinStreams()
}
