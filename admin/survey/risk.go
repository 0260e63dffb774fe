package survey

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
)

// riskRPC returns a node's report on what a restore would lose. The request is a topic id, or zero for all topics.
const riskRPC = rpc.Method[kafka.TopicID, riskResponse](rpc.SurveyRisk)

type riskResponse struct {
	Partitions []backup.Risk
	Interval   time.Duration // the node's time between backups; 0 if the backup is off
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
	// Facts is the input of the verdict. VerifiedAt is the start time of the last completed verification of all topics, or
	// -1 if there is none. Only Gather sets them.
	Facts      verdict.Facts
	VerifiedAt int64

	partitions map[kafka.TopicIDPartition]*backup.Risk
}

// Serve registers the handler of riskRPC.
func (r *Risks) Serve() { riskRPC.Serve(r.Nodes, r.report) }

func (r *Risks) report(ctx context.Context, topic kafka.TopicID) (riskResponse, error) {
	response, status := riskResponse{Partitions: r.Backup.Risks(ctx, topic), Point: r.Backup.Newest()}, r.Backup.Status()
	response.Interval = status.Interval
	if status.Controls {
		response.Rounds = &health.Rounds{
			SinceComplete: status.SinceComplete, Problem: errorText(status.Problem), Damaged: status.Damaged,
			PurgeFailure: errorText(status.PurgeFailure), Objects: status.Objects, Bytes: status.Bytes,
			SetAside: setAside(r.Nodes.Metadata.Image(), status.SetAside),
		}
	}
	return response, nil
}

// setAside leaves out the objects of deleted topics.
func setAside(img *image.Image, objects []backup.Aside) (troubles []health.Trouble) {
	for _, a := range objects {
		if topic, found := img.TopicInfoByID(a.Partition.ID); found {
			name := kafka.TopicPartition{Topic: topic.Name, Partition: a.Partition.Partition}
			troubles = append(troubles, health.Trouble{
				Name: topic.Name, Count: 1, Amount: a.To - a.From,
				Reason: fmt.Sprintf("%s has the offsets [%d, %d) of %s", a.Key, a.From, a.To, name),
			})
		}
	}
	return troubles
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Gather asks all nodes which records of the given topic a restore would lose, and for the other facts of the verdict.
// A zero topic id selects all topics. It takes at most rpc.DefaultTimeout.
func (r *Risks) Gather(ctx context.Context, only kafka.TopicID) *Risk {
	var reports []health.Report
	var asking sync.WaitGroup
	asking.Go(func() {
		for _, raw := range r.Nodes.CallAll(ctx, rpc.Health, HealthRPC.Encode(HealthRequest{SkipPing: true})) {
			if result := HealthRPC.Decode(raw); result.Err == nil {
				reports = append(reports, result.Response)
			}
		}
	})
	risk := r.Losses(ctx, only)
	asking.Wait()
	risk.Facts, risk.VerifiedAt = *risk.Risk.Facts(reports), -1
	for i := range reports {
		if verified := &reports[i].Verified; verified.Whole && verified.StartedAt > 0 && verified.Holds(reports) {
			risk.VerifiedAt = max(risk.VerifiedAt, verified.StartedAt)
		}
	}
	return risk
}

// Losses is like Gather, for a caller that collects the nodes' health reports itself.
func (r *Risks) Losses(ctx context.Context, only kafka.TopicID) *Risk {
	img := r.Nodes.Metadata.Image()
	risk := &Risk{
		Risk:       health.Risk{Interval: r.Backup.Status().Interval, Setup: r.Setup(img), ControllerUnchecked: true},
		partitions: map[kafka.TopicIDPartition]*backup.Risk{},
	}
	backupOn := risk.Interval > 0 // on any node
	for _, raw := range r.Nodes.CallAll(ctx, rpc.SurveyRisk, riskRPC.Encode(only)) {
		result := riskRPC.Decode(raw)
		if result.Err != nil {
			continue
		}
		backupOn = backupOn || result.Response.Interval > 0
		if result.Broker == img.Controller {
			risk.Rounds, risk.Point = result.Response.Rounds, result.Response.Point
			risk.ControllerUnchecked = result.Response.Interval > 0 && risk.Rounds == nil // it is starting or resigning
		}
		for i := range result.Response.Partitions {
			one := &result.Response.Partitions[i]
			// Ignore reports from former leaders.
			if p, found := img.PartitionByID(one.Partition); found && p.Leader == result.Broker {
				risk.partitions[one.Partition] = one
			}
		}
	}
	risk.BackupNotTaken = backupOn && risk.Rounds == nil && !risk.ControllerUnchecked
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
			r.Leaders.Add(verdict.PartitionsUnchecked, topic.Name, 1, 0)
		case topic.Name == kafka.GroupMetadataTopic: // commits are not counted as records
			r.Leaders.AddLoss(topic.Name, 0, one.Age)
		default:
			r.Leaders.AddLoss(topic.Name, one.Offsets, one.Age)
		}
		if one != nil && one.Age > r.Oldest {
			r.Oldest, r.Topic = one.Age, topic.Name
		}
		uncovered = uncovered || one != nil && !one.Covered
	}
	if uncovered && r.Interval > 0 {
		r.Uncovered++
	}
}

// View returns the JSON document with the verdict. It names only topics that the caller may see.
func (r *Risk) View(seesTopic func(name string) bool) *view.Risk {
	return r.Risk.View(&r.Facts, seesTopic)
}

// TopicState returns the state of the verdict on one topic.
func (r *Risk) TopicState(name string) string { return verdict.Of(r.Facts.Topic(name), nil).State }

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
