//go:build release

package upgrade

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/image"
)

func (u *upgraded) checkLinkAsSource() {
	const topic = "old-shared"
	u.expectOldObjects(topic)
	target := u.startNode(u.fleet.today, "firn.link.poll.ms=200", "auto.create.topics.enable=false")
	target.firn("", "link create upgraded --topics "+topic+" --from "+u.broker)
	target.awaitOffsets(topic, 0, oldRecords)
	target.expectValues(topic, oldValues(topic))
}

// checkLinkAsTarget migrates a node of the last release. One of its producers has the id that the cluster would give
// out next, so the link must move the cluster to another range.
func (u *upgraded) checkLinkAsTarget() {
	const sameIDs = "same-ids"
	topics := storedTopicNames()
	source := u.startNode(*latestBinary, "remote.log.manager.task.interval.ms=200")
	must(u.t, fill(u.t.Context(), source.broker))
	var nextID int64
	for id := 1; id <= len(u.fleet.nodes); id++ { // this leaves each broker with a block of ids
		nextID = u.newProducerID(id) + 1
	}
	_, err := source.admin.CreateTopic(u.t.Context(), 1, 1, map[string]*string{"retention.ms": new("-1")}, sameIDs)
	must(u.t, err)
	_, err = sendFirstBatch(u.t.Context(), source.broker, sameIDs, nextID)
	must(u.t, err)
	used := []int64{image.ProducerIDRange(nextID), image.ProducerIDRange(source.newProducerID(1))}

	options := " old --topics " + sameIDs + "," + strings.Join(topics, ",") + " --groups " + groupID + " --from " + source.broker
	if report := u.firn("", "link check -f json"+options); !strings.Contains(report, "producer-ids") {
		u.t.Errorf("link check does not name the running producers: %s", report)
	}
	u.firn("", "link create"+options)
	u.firn("", "link status old --wait")
	for _, topic := range topics {
		u.expect(topic, recordsOf(topic))
	}

	successor, err := kgo.NewClient(kgo.SeedBrokers(source.broker), kgo.TransactionalID("book-keeper"))
	must(u.t, err)
	defer successor.Close()
	_, _, err = successor.ProducerID(u.t.Context()) // aborts the transaction that fill has left open
	must(u.t, err)
	u.firn("", "link promote old --timeout 3m")

	for id := 1; id <= len(u.fleet.nodes); id++ {
		if producerID := u.newProducerID(id); slices.Contains(used, image.ProducerIDRange(producerID)) {
			u.t.Errorf("after the link, broker %d gives out producer id %d, in a range of the source", id, producerID)
		}
	}
	u.await("a batch that the source has stored is deduplicated", func(ctx context.Context) bool {
		offset, err := sendRetried(ctx, u.broker)
		return err == nil && offset == int64(2*len(codecs))
	})
	for _, topic := range topics {
		u.send(topic, "after the promotion")
		u.expect(topic, append(recordsOf(topic), "after the promotion"))
	}
	u.expect(sameIDs, []string{retriedValue})
	u.expectOffset()
}

// newProducerID asks one broker for the id of an idempotent producer.
func (u *user) newProducerID(broker int) (id int64) {
	u.t.Helper()
	u.await("the broker gives out a producer id", func(ctx context.Context) bool {
		response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, u.client.Broker(broker))
		if err != nil || response.ErrorCode != 0 {
			return false
		}
		id = response.ProducerID
		return true
	})
	return id
}
