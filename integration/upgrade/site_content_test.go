//go:build (integration || release) && linux

package upgrade

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
)

// What the archives of a site have. Each topic has one partition, and all but four began with oldValues.
const (
	packedTopic    = "packed"    // packed objects, a plain export, a streams group, and an ACL for the user guest
	hiddenTopic    = "hidden"    // the records below hiddenBelow are deleted, and can be brought back
	deletedTopic   = "deleted"   // deleted with a committed offset, and can be brought back
	heldTopic      = "held"      // under a legal hold
	peopleTopic    = "people"    // has a managed table; erasedKey is erased from both
	erasingTopic   = "erasing"   // the erasure of erasedKey waits for the deletion of the old objects
	compactedTopic = "compacted" // only the last segment is left
	jobsTopic      = "jobs"      // has allJobs, of which a share group has finished some
	attachedTopic  = "attached"  // of the source
	linkedTopic    = "linked"    // of the source, with a committed offset
	// Release 0.6 has imported these two. Their records are older than retention.ms, and only their markers keep them.
	importedTopic      = "imported"
	importedLocalTopic = "imported-local" // untiered
	// ledgerTopic has the transactions of the other archives.

	hiddenBelow  = 35
	erasedKey    = "person-7"
	allJobs      = "0 1 2 3 4 5 6 7 8 9"
	shareGroup   = "workers"
	streamsGroup = "app"
	guestRate    = 123456
	orderSchema  = `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}%s]}`
)

// unfinishedJobs were released. Job 4 was rejected, and the others were accepted.
func unfinishedJobs() []string { return []string{"3", "6", "9"} }

func storedTopics() map[string][]string {
	topics := map[string][]string{
		hiddenTopic:    oldValues(hiddenTopic)[hiddenBelow:],
		compactedTopic: oldValues(compactedTopic)[oldRecords-oldSegmentRecords:],
		jobsTopic:      strings.Fields(allJobs),
		ledgerTopic:    recordsOf(ledgerTopic),
	}
	for _, topic := range []string{packedTopic, heldTopic, attachedTopic, linkedTopic} {
		topics[topic] = oldValues(topic)
	}
	for _, topic := range []string{peopleTopic, erasingTopic} {
		topics[topic] = slices.DeleteFunc(oldValues(topic), func(v string) bool { return strings.Contains(v, erasedKey) })
	}
	return topics
}

// importedRows returns the rows of the imported topics, which date from 1971.
func importedRows() (rows []string) {
	for n := range 6 {
		rows = append(rows, fmt.Sprintf(`{"time":"1971-01-%02dT00:00:00Z"}`, 1+n))
	}
	return rows
}

// addContentOf adds what only the archives of some releases have.
func (s *site) addContentOf(commit string) {
	switch commit {
	case release04, release05:
	case release06:
		s.backup, s.topics[importedTopic], s.topics[importedLocalTopic] = true, importedRows(), importedRows()
	default:
		s.backup, s.topics[indexedTopic], s.topics[markedTopic] = true, indexedValues(), importedRows()
	}
}

func siteArchive(commit, end string) string {
	return filepath.Join("testdata", "features", commit+"-"+end+".tar.gz")
}

func siteSize(end string) int {
	if end == ofThree || end == recovered || end == interrupted {
		return 3
	}
	return 1
}

func (s *site) registry() string { return " --registry http://" + siteAddress(registryPort, s.size) }

// begin opens a transaction with some values. Its client aborts an older one.
func (s *site) begin(values ...string) *kgo.Client {
	s.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.TransactionalID("book-keeper"), kgo.ProducerLinger(0),
		kgo.DefaultProduceTopic(ledgerTopic))
	must(s.t, err)
	s.t.Cleanup(client.Close)
	must(s.t, client.BeginTransaction())
	for _, value := range values {
		must(s.t, client.ProduceSync(s.t.Context(), kgo.StringRecord(value)).FirstErr())
	}
	return client
}

// work has a new member of the share group take at least count jobs, and returns them in order.
func (s *site) work(count int, outcome func(job string) kgo.AckStatus) (jobs []string) {
	s.t.Helper()
	member, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(jobsTopic),
		kgo.FetchMaxWait(pollWait))
	must(s.t, err)
	defer member.Close()
	s.await("the share group gets its jobs", func(ctx context.Context) bool {
		for _, record := range member.PollFetches(ctx).Records() {
			jobs = append(jobs, string(record.Value))
			record.Ack(outcome(string(record.Value)))
		}
		return member.FlushAcks(ctx) == nil && len(jobs) >= count
	})
	slices.Sort(jobs)
	return jobs
}

// joinStreams joins the streams group as its only member, and waits for the tasks of both subtopologies.
func (s *site) joinStreams() (epoch int32) {
	s.t.Helper()
	const member = "thread"
	var active []kmsg.TaskIDs
	s.await("the member of the streams group has all tasks", func(ctx context.Context) bool {
		request := apitest.StreamsHeartbeat(streamsGroup, member, epoch, active, nil)
		if epoch == 0 {
			request = apitest.StreamsJoin(streamsGroup, member, apitest.Aggregation(streamsGroup, packedTopic)...)
		}
		response, err := request.RequestWith(ctx, s.coordinator(ctx, streamsGroup))
		if err != nil || response.ErrorCode != 0 {
			epoch, active = 0, nil
			return false
		}
		reported := len(active)
		epoch = response.MemberEpoch
		if response.ActiveTasks != nil {
			active = response.ActiveTasks
		}
		return reported == 2
	})
	return epoch
}

func (s *site) coordinator(ctx context.Context, group string) *kgo.Broker {
	return s.client.Broker(int(s.admin.FindGroupCoordinators(ctx, group)[group].NodeID))
}

// schemaOf returns the version of the schema that a round adds.
func schemaOf(round int) string {
	var fields strings.Builder
	for i := range round {
		fmt.Fprintf(&fields, `,{"name":"n%d","type":"int","default":1}`, i)
	}
	return fmt.Sprintf(orderSchema, fields.String())
}
