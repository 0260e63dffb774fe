package history

import (
	"context"
	"net/http"
	"sync"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering"
	"github.com/firnlog/firn/tiering/indexer"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/verify"
)

// Tier serves view.PathTier, view.PathVerify and view.PathGarbage.
type Tier struct {
	Image        func() *image.Image
	Manifests    *manifest.Manifests
	Manager      *tiering.Manager
	Verifier     *verify.Verifier
	Indexer      *indexer.Indexer
	Nodes        *survey.Nodes
	Leaders      *survey.Leaders
	Summaries    func(kafka.TopicIDPartition, []command.Summary) (*image.TierState, []command.Summary, error)
	Risks        func(context.Context, kafka.TopicID) *survey.Risk
	StorageClass string // the storage class of remote segments, or ""
	Attachments  func(ctx context.Context, sees func(topic string) bool) []view.Attachment
}

// Routes returns the routes for tier status, verification and garbage collection.
func (t *Tier) Routes() []call.Route {
	const describe, alter = call.DescribeCluster, call.AlterCluster
	return []call.Route{
		{
			Pattern: "GET " + view.PathTier, Permission: describe, Handler: call.UntimedJSON(t.status),
			Description: "Returns the [TierStatus].",
		},
		{
			Pattern: "GET " + view.PathTier + "/{topic}", Permission: call.ReadTopic, Handler: t.objects,
			Description: "Returns a topic's remote segments as [TierObjects]. `partition` (repeatable) selects partitions. " +
				"With `limit` (at most 5,000) it returns a page, and `from` takes the `next` of the previous one. Without, it " +
				"streams all segments, and aborts the connection on a failure.",
		},
		{
			Pattern: "GET " + view.PathVerify, Permission: describe, Handler: call.UntimedJSON(t.getVerification),
			Description: "Returns the running or last [Verification] of the cluster, or of the node given by `broker`.",
		},
		{
			Pattern: "POST " + view.PathVerify, Permission: alter, Handler: call.UntimedJSON(t.startVerification),
			Description: "Starts a [Verification] on this node; the cluster runs one at a time. `topic` (repeatable) selects " +
				"topics. `depth` is `listing`, `tails` or `data`. With `avoid_reads=true`, it is `listing` if the object " +
				"store has a storage class.",
		},
		{
			Pattern: "DELETE " + view.PathVerify, Permission: alter, Handler: call.UntimedJSON(t.stopVerification),
			Description: "Stops the [Verification], on whichever node it runs, and returns it.",
		},
		{
			Pattern: "GET " + view.PathGarbage, Permission: describe, Handler: call.UntimedJSON(t.garbage),
			Description: "Returns the [Garbage] that is waiting for deletion.",
		},
		{
			Pattern: "POST " + view.PathGarbage, Permission: alter, Handler: call.UntimedJSON(t.garbage),
			Description: "Deletes the objects that are due, and returns the [Garbage]. With `without_checkpoint=true`, " +
				"expired records and deleted topics do not wait for checkpoints.",
		},
	}
}

// Serve registers the handlers of the RPCs that these routes send.
func (t *Tier) Serve() {
	t.Nodes.Metadata.Serve(rpc.Garbage, t.ownGarbage)
	verifyRPC.Serve(t.Nodes, t.handleVerifyRPC)
	coverageRPC.Serve(t.Leaders.Brokers, func(context.Context, bool) ([]indexer.Coverage, error) {
		return t.Indexer.Coverage(), nil
	})
}

// showLog copies the offsets and sizes of log into p.
func showLog(p *view.TierPartition, log replica.LogState) {
	p.LogStart, p.LocalStart, p.HighWatermark = log.LogStartOffset, log.LocalLogStartOffset, log.HighWatermark
	p.LogEnd, p.LocalBytes, p.UploadLagBytes = log.LogEndOffset, log.Bytes, log.UploadLagBytes
}

// status returns how far each tiered partition is uploaded.
func (t *Tier) status(r *http.Request, c *call.Caller) (view.TierStatus, error) {
	status := view.TierStatus{
		Broker: int32(t.Leaders.NodeID), Partitions: []view.TierPartition{}, StorageClass: t.StorageClass,
		Attachments: t.Attachments(r.Context(), c.SeesTopic),
	}
	risk := t.gatherRisk(r.Context(), kafka.TopicID{})
	var ids []kafka.TopicIDPartition
	indexes := t.askCoverage(r.Context())
	for topic := range t.Image().Topics() {
		if !c.SeesTopic(topic.Name) {
			continue
		}
		for i := range topic.Partitions {
			if topic.Partitions[i].Tier != nil {
				status.Partitions = append(status.Partitions, t.tierPartition(topic, int32(i)))
				status.Partitions[len(ids)].Index = indexes.of(topic, int32(i))
				ids = append(ids, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
			}
		}
	}
	t.askLeaders(r.Context(), status.Partitions)
	states := map[kafka.TopicID]string{}
	for topic := range t.Image().Topics() {
		if settings.IsTiered(topic.Configs) && !topic.Attached() {
			states[topic.ID] = risk().TopicState(topic.Name)
		}
	}
	for i, id := range ids {
		status.Partitions[i].AtRiskMs, status.Partitions[i].State = new(risk().AgeMs(id)), states[id.ID]
	}
	status.Risk = risk().View(c.SeesTopic)
	return status, nil
}

// gatherRisk starts asking the nodes which records a restore would lose. It runs in the background, so that a wait for
// an unresponsive broker overlaps with the caller's own requests. The caller must call the returned function, which
// waits for the result.
func (t *Tier) gatherRisk(ctx context.Context, topic kafka.TopicID) func() *survey.Risk {
	var risk *survey.Risk
	var asking sync.WaitGroup
	asking.Go(func() { risk = t.Risks(ctx, topic) })
	return func() *survey.Risk {
		asking.Wait()
		return risk
	}
}

// askLeaders fills in the log state of the partitions that other brokers lead.
func (t *Tier) askLeaders(ctx context.Context, partitions []view.TierPartition) {
	asked := make([]kafka.TopicPartition, len(partitions))
	for i, p := range partitions {
		asked[i] = kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition}
	}
	logs := t.Leaders.Logs(ctx, asked)
	for i := range partitions {
		if log, led := logs[asked[i]]; led {
			showLog(&partitions[i], log)
		}
	}
}

// tierPartition describes one tiered partition. The fields about its local log are −1 if this broker has no usable log
// for it or is only a follower.
func (t *Tier) tierPartition(topic *image.Topic, partition int32) view.TierPartition {
	spec := topic.Partitions[partition]
	answer := view.TierPartition{
		Topic: topic.Name, TopicID: topic.ID.String(), Partition: partition, Attached: topic.Attached(),
		Start: spec.Tier.Start, End: spec.Tier.End, Segments: spec.Tier.Segments, Bytes: spec.Tier.Bytes,
		PlainBytes: t.PlainBytes(kafka.TopicIDPartition{ID: topic.ID, Partition: partition}, spec.Tier),
		Leader:     int32(spec.Leader), LeaderEpoch: int32(spec.Epoch),
		LogStart: -1, LocalStart: -1, HighWatermark: -1, LogEnd: -1, LocalBytes: -1, UploadLagBytes: -1,
	}
	log, err := t.Leaders.Local(kafka.TopicPartition{Topic: topic.Name, Partition: partition})
	if err != nil || spec.Leader != t.Leaders.NodeID && len(spec.Replicas) > 1 { // a follower may be far behind
		return answer
	}
	showLog(&answer, replica.DescribeLog(log, spec.Tier.End))
	return answer
}
