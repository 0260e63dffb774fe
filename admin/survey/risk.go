package survey

import (
	"context"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
)

// riskRPC returns a node's report on what a restore would lose. The request is a topic id, or zero for all topics.
const riskRPC = rpc.Method[kafka.TopicID, riskResponse](rpc.SurveyRisk)

type riskResponse struct {
	Partitions []backup.Risk
	// Rounds is the state of the continuous backup, and Point its newest restore point. Only the controller, which takes
	// the restore points, sets them.
	Rounds *health.Rounds
	Point  backup.Summary
}

// Risks asks the nodes which records a restore from the bucket would lose.
type Risks struct {
	Nodes  *Nodes
	Backup *backup.Service
	Setup  func(*image.Image) health.BackupSetup
}

// Risk combines the nodes' reports on what a restore would lose.
type Risk struct {
	health.Risk
	Point backup.Summary // the newest restore point; zero if it is not known

	partitions map[kafka.TopicIDPartition]*backup.Risk
}

// Serve registers the handler of riskRPC.
func (r *Risks) Serve() { riskRPC.Serve(r.Nodes, r.report) }

func (r *Risks) report(ctx context.Context, topic kafka.TopicID) (riskResponse, error) {
	response := riskResponse{Partitions: r.Backup.Risks(ctx, topic), Point: r.Backup.Newest()}
	if status := r.Backup.Status(); status.Controls {
		response.Rounds = &health.Rounds{
			SinceComplete: status.SinceComplete, Problem: errorText(status.Problem),
			PurgeFailure: errorText(status.PurgeFailure), Objects: status.Objects, Bytes: status.Bytes,
		}
	}
	return response, nil
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Gather asks all nodes which records of the given topic a restore would lose. A zero topic id selects all topics. It
// takes at most rpc.DefaultTimeout.
func (r *Risks) Gather(ctx context.Context, only kafka.TopicID) *Risk {
	img := r.Nodes.Metadata.Image()
	risk := &Risk{
		Risk:       health.Risk{Interval: r.Backup.Status().Interval, Setup: r.Setup(img)},
		partitions: map[kafka.TopicIDPartition]*backup.Risk{},
	}
	for _, raw := range r.Nodes.CallAll(ctx, rpc.SurveyRisk, riskRPC.Encode(only)) {
		result := riskRPC.Decode(raw)
		if result.Err != nil {
			continue
		}
		if result.Broker == img.Controller {
			risk.Rounds, risk.Point = result.Response.Rounds, result.Response.Point
		}
		for i := range result.Response.Partitions {
			one := &result.Response.Partitions[i]
			// Ignore reports from former leaders.
			if p, found := img.PartitionByID(one.Partition); found && p.Leader == result.Broker {
				risk.partitions[one.Partition] = one
			}
		}
	}
	for topic := range img.Topics() {
		if only.IsZero() || topic.ID == only {
			risk.add(topic)
		}
	}
	return risk
}

func (r *Risk) add(topic *image.Topic) {
	if !backup.HasRisk(topic, r.Interval > 0) {
		if !topic.Internal && !topic.Attached() {
			r.Untiered++
		}
		return
	}
	uncovered := false
	for i := range topic.Partitions {
		one := r.partitions[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}]
		switch {
		case one == nil || one.Age == backup.Unchecked:
			r.Unchecked++
		case one.Age > r.Oldest:
			r.Oldest, r.Topic = one.Age, topic.Name
		}
		uncovered = uncovered || one != nil && !one.Covered
	}
	if uncovered && r.Interval > 0 {
		r.Uncovered++
	}
}

// AgeMs returns the age of the oldest record of a partition that a restore would lose: 0 if there is none, and -1 if
// that is not known.
func (r *Risk) AgeMs(id kafka.TopicIDPartition) int64 {
	if one := r.partitions[id]; one != nil && one.Age != backup.Unchecked {
		return one.Age.Milliseconds()
	}
	return -1
}

// TopicAgeMs returns the highest AgeMs of a topic's partitions, or -1 if any is unknown.
func (r *Risk) TopicAgeMs(topic *image.Topic) (oldest int64) {
	for i := range topic.Partitions {
		age := r.AgeMs(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if age < 0 {
			return -1
		}
		oldest = max(oldest, age)
	}
	return oldest
}

// End returns the offset up to which a partition's records are in the bucket, in remote segments or backup objects. It
// returns 0 if that is unknown.
func (r *Risk) End(id kafka.TopicIDPartition) int64 {
	if one := r.partitions[id]; one != nil {
		return one.End
	}
	return 0
}
