package link

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// forceTimeout limits each read from the source during a forced promotion, and other best-effort reads. It is short
// because the source is probably down, and producers are waiting for the promotion.
const forceTimeout = 3 * time.Second

// force promotes the topics without waiting for the copy to catch up. If the source still responds, force reads its
// transaction outcomes, its group offsets, and its end offsets to list the lost records.
func (p *promotion) force(ctx context.Context) (blockers []string, err error) {
	others, collectedAt := p.others(), p.Now()
	copied := p.collect(ctx, slices.Concat(p.topics, others), ReportRequest{Examine: true})
	p.describeTopics(p.topics, copied) // saves the source's end offsets; leaders forget them once the topics are sealed
	if blockers := copied.unreported(p.topics); len(blockers) > 0 {
		return blockers, nil
	}
	final, blockers, err := p.sealTopics(ctx)
	if err != nil || len(blockers) > 0 {
		return blockers, err
	}
	for _, topic := range p.topics {
		if topic.Link.CopiedAgain && slices.ContainsFunc(partitionsOf(topic), func(tp kafka.TopicPartition) bool {
			return !copied[tp].Readable
		}) {
			p.warn("topic %s was copied again and may be incomplete; groups that wrote it do not repeat that input", topic.Name)
		}
		polled := p.note(topic.ID, nil).sourceEnds
		for i, tp := range partitionsOf(topic) {
			final[tp].SourceEnd = copied[tp].SourceEnd
			if i < len(polled) {
				final[tp].SourceEnd = max(final[tp].SourceEnd, polled[i])
			}
		}
	}
	view := p.askLostSource(ctx, others)
	p.result.Transactions = slices.DeleteFunc(final.transactions(p.topics), p.keepsOutcome)
	decisions := p.decisions(ctx, view, final, func(tp kafka.TopicPartition) time.Time {
		if r := copied[tp]; r.CaughtUp {
			return collectedAt.Add(-max(r.Behind, r.SinceContact))
		}
		return time.Time{}
	})
	p.result.Warnings = append(p.result.Warnings, reconcile(p.result.Transactions, decisions)...)
	maps.Copy(copied, final)
	p.warnOfTorn(copied, slices.Concat(p.topics, others), view)
	p.finishGroups(ctx, view)
	return nil, p.store(ctx, final, view)
}

// keepsOutcome reports whether a transaction that is open in the local log starts within the remote segments, and adds
// a warning if so. It was then uploaded before its marker was lost, and the partition's leader ends it with the outcome
// recorded in the bucket.
func (p *promotion) keepsOutcome(open Transaction) bool {
	partition, found := p.Metadata.Image().Partition(open.TopicPartition)
	if !found || partition.Tier == nil || partition.Tier.Segments == 0 ||
		open.FirstOffset < partition.Tier.Start || open.FirstOffset >= partition.Tier.End {
		return false
	}
	p.warn("the transaction of producer %d in %s keeps the outcome that it has in tiered storage", open.ProducerID,
		open.TopicPartition)
	return true
}

// askLostSource reads metadata and end offsets from the source's brokers that still respond, and warns about what it
// cannot read.
func (p *promotion) askLostSource(ctx context.Context, others []image.TopicInfo) (view sourceView) {
	const unknown = "records and commits since the last contact are missing, and cannot be listed"
	if p.link == nil {
		p.warn("the link was deleted: %s", unknown)
		return view
	}
	reading, cancel := context.WithTimeout(ctx, forceTimeout)
	defer cancel()
	metadata, err := p.source(p.link).Metadata(reading, namesOf(p.topics))
	if err != nil {
		p.warn("the source does not respond (%v): %s", err, unknown)
		return view
	}
	view = sourceView{metadata: metadata, ends: p.readEnds(reading, p.link, slices.Concat(p.topics, others))}
	var silent []string
	for _, topic := range p.topics {
		if from := metadata.Topic(topic.Name); from != nil && len(from.Partitions) > int(topic.PartitionCount) {
			p.warn("topic %s has %d partitions at the source, of which %d were copied", topic.Name, len(from.Partitions),
				topic.PartitionCount)
		}
		for _, tp := range partitionsOf(topic) {
			if view.ends[tp].Err != nil {
				silent = append(silent, tp.String())
			}
		}
	}
	if len(silent) > 0 {
		p.warn("the source does not report the end of %s: records since the last contact may be missing", listed(silent))
	}
	return view
}

// finishGroups copies the final consumer group offsets for a forced promotion. For each group it stores the newest
// offsets whose output, the records that the group had produced by then, has been copied too. It adds warnings about
// input that groups may repeat or skip.
func (p *promotion) finishGroups(ctx context.Context, view sourceView) {
	const atLeastOnce = "processing is at least once: groups continue at the last offsets whose output was copied in " +
		"all topics, and repeat later input, also with exactly-once settings"
	if p.link == nil {
		p.warn(atLeastOnce)
		p.warnOfSkippedInput()
		return
	}
	var topics, used []string
	if view.metadata != nil {
		topics = namesOf(p.topics)
	}
	syncing, cancel := context.WithTimeout(ctx, forceTimeout)
	defer cancel()
	if err := p.SyncPassed(syncing, p.name, topics); err != nil {
		p.warn("groups may read records again, because their latest offsets were not copied: %v", err)
	}
	asking, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	groups, err := p.Groups(asking, p.name)
	if len(groups) > 0 || err != nil {
		p.warn(atLeastOnce)
	}
	if len(groups) > 0 || err != nil || len(p.Metadata.Image().Links()) > 1 { // another link may copy the groups
		p.warnOfSkippedInput()
	}
	for _, group := range groups {
		if group.OwnOffsets || group.Here && len(group.WaitsFor) == 0 {
			used = append(used, group.Group)
		}
	}
	if len(used) > 0 {
		p.warn("these groups have already started here and keep their offsets; reset those whose output at the source was "+
			"not copied: %s", listed(used))
	}
}

// warnOfSkippedInput warns about the cases in which a group's offsets may have been copied before the records that it
// produced. The group would then skip input whose output is lost.
func (p *promotion) warnOfSkippedInput() {
	const risk = "groups may skip input whose output is lost, so check their offsets"
	img, own, sources := p.Metadata.Image(), map[kafka.TopicID]bool{}, map[string]bool{}
	var separate, purged []string
	for _, topic := range p.topics {
		own[topic.ID], sources[topic.Link.SourceCluster] = true, true
		if strings.HasSuffix(topic.Name, "-repartition") {
			purged = append(purged, topic.Name)
		}
	}
	for topic := range img.TopicInfos() {
		if topic.Link != nil && sources[topic.Link.SourceCluster] && !own[topic.ID] && topic.Name != settings.RegistryTopic {
			separate = append(separate, topic.Name)
		}
	}
	slices.Sort(separate)
	if len(separate) > 0 {
		p.warn("%s in the topics that are promoted separately: %s", risk, listed(separate))
	}
	if len(purged) > 0 {
		p.warn("%s in the topics whose processed records Kafka Streams deletes: %s", risk, listed(purged))
	}
	if p.link != nil && p.link.Chain {
		p.warn("%s: with --chain, the source may have had offsets before their output", risk)
	}
	p.warn("not checked: groups cannot repeat input that the source has already deleted, and their offsets can be ahead " +
		"of a copy that this cluster has lost or replaced. In these cases, compare their offsets with their output")
}

// decisions asks the source whether each transaction in p.result.Transactions was committed or aborted. An outcome that
// cannot be determined is returned as unknown.
func (p *promotion) decisions(ctx context.Context, view sourceView, final logs,
	caughtUp func(kafka.TopicPartition) time.Time,
) []source.Decision {
	decisions := make([]source.Decision, len(p.result.Transactions))
	// Check for divergence: if a log has diverged, the source's markers belong to other transactions.
	if view.metadata != nil && len(decisions) > 0 {
		reading, cancel := context.WithTimeout(ctx, forceTimeout)
		defer cancel()
		view.epochEnds = p.source(p.link).EpochEnds(reading, final.lastEpochs(p.topics, view.ends))
	}
	var asked []source.OpenTransaction
	var places []int
	for i, open := range p.result.Transactions {
		decisions[i].Reason = "the source's decision is unknown"
		topic, _ := p.Metadata.Image().TopicInfo(open.Topic)
		if view.metadata == nil || topic.Link == nil || topic.Link.Reason != "" ||
			gone(topic, view.metadata.Topic(open.Topic)) || view.diverges(open.TopicPartition, final[open.TopicPartition]) {
			continue
		}
		places, asked = append(places, i), append(asked, source.OpenTransaction{
			TopicPartition: open.TopicPartition, ProducerID: open.ProducerID, ProducerEpoch: open.ProducerEpoch,
			End: final[open.TopicPartition].End, CaughtUp: caughtUp(open.TopicPartition),
		})
	}
	if len(asked) > 0 {
		for i, decision := range p.source(p.link).Decide(ctx, asked) {
			decisions[places[i]] = decision
		}
	}
	return decisions
}

// warnOfTorn adds a warning for each producer whose last transactions may have been copied completely in some
// partitions but not in others.
func (p *promotion) warnOfTorn(found logs, topics []image.TopicInfo, view sourceView) {
	ids, written, doubtful := found.producers(p.topics), map[int64][]string{}, map[int64]bool{}
	for _, tp := range partitionsOf(topics...) {
		r := found[tp]
		if r == nil {
			continue
		}
		end, asked := view.ends[tp]
		for _, id := range r.Producers {
			written[id] = append(written[id], tp.String())
			doubtful[id] = doubtful[id] || !asked || end.Err != nil || end.Value.Offset != r.End
		}
		for _, open := range r.Open {
			doubtful[open.ProducerID] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		if doubtful[id] && len(written[id]) > 1 {
			p.warn("the last transactions of producer %d may be torn between %s", id, listed(written[id]))
		}
	}
}

// recall adds to the result the offset ranges that earlier promotions with --now have lost, because the client may not
// have received the earlier response.
func (p *promotion) recall(promoted []image.TopicInfo) {
	promoted = slices.DeleteFunc(promoted, func(topic image.TopicInfo) bool { return !topic.Link.Forced })
	for _, topic := range promoted {
		for i, cut := range topic.Link.Cuts {
			if cut.SourceEnd > cut.Offset {
				tp := kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}
				p.result.Missing = append(p.result.Missing, Range{tp, cut.Offset, cut.SourceEnd})
			}
		}
	}
	if len(promoted) > 0 {
		p.warn("already promoted with --now, which has logged any ended transactions on the controller: %s",
			listed(namesOf(promoted)))
	}
}
