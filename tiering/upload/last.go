package upload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Last is the upload of what only brokers have of a deleted partition.
type Last struct {
	Partition Partition // with the leader epoch that the deletion gives this broker
	Log       *storage.Log
	Unsure    bool // the log may lack acknowledged records
	Paused    bool // the topic's settings forbid uploads, so what is missing is only reported
}

// UploadLast makes one attempt to upload a log up to its end, as if this broker had been elected.
//
// Another in-sync replica may do the same. Segments below the last stable offset are the same on both, and are
// committed one by one. The rest is committed with one command, so that only one replica's version of it counts.
func (u *Uploader) UploadLast(ctx context.Context, last Last, random *rand.Rand) error {
	t, log := u.NewTask(last.Partition, Settings{}, random), last.Log
	partition, found := t.options.Metadata.Image().DeletedPartition(last.Partition.ID)
	if !found {
		return fmt.Errorf("%s: %w", last.Partition.Name, errFenced)
	}
	commit := command.CommitLastUpload{Partition: last.Partition.ID, Start: log.LogStartOffset(), Unsure: last.Unsure}
	from := partition.Tier.End
	if partition.Tier.Segments == 0 {
		from = max(from, commit.Start)
	}
	stable := min(log.HighWatermark(), log.LastStableOffset())
	if log.LatestEpoch() > partition.Epoch { // it has the markers of an earlier attempt
		stable = 0
	}
	var jobs []Job
	switch {
	case log.EndOffset() <= from, breakage.NoLastUpload:
	case last.Paused:
		commit.Unsure = true
	default:
		var err error
		if jobs, commit.Aborted, err = t.planLast(log, partition, from); err != nil {
			return err
		}
		from = log.EndOffset()
		t.packing.planned(from) // what still waits after behindAfter is not packed
	}
	for i, job := range jobs {
		entry, err := t.upload(ctx, log, job, len(jobs)-i, newBackoff(random))
		if err != nil {
			return err
		}
		commit.Entries, commit.EndEpoch = append(commit.Entries, entry), log.EpochAt(entry.EndOffset-1)
		if job.EndOffset <= stable && job.EndOffset < from {
			if err := t.commitLast(ctx, commit); err != nil {
				return err
			}
			commit.Entries = nil
		}
	}
	if len(jobs) > 0 && jobs[len(jobs)-1].EndOffset < from {
		return errIncomplete
	}
	commit.Done = true
	return t.commitLast(ctx, commit)
}

var errIncomplete = errors.New("a corrupt segment cannot be uploaded")

// planLast aborts the open transactions, seals the log and returns at least one job. Nobody can commit those
// transactions in a deleted topic, and a remote segment must know the outcome of all that it contains.
func (t *Task) planLast(log *storage.Log, partition *image.Partition, from int64) (
	jobs []Job, aborted int32, err error,
) {
	if log.AwaitsEpochs() {
		return nil, 0, errLacksEpochs
	}
	end := log.EndOffset()
	log.Lead(t.partition.Epoch)
	for _, producer := range log.Producers() {
		if producer.TxnStartOffset < 0 {
			continue
		}
		marker := record.NewEndMarker(producer.ProducerID, producer.Epoch, log.NowMs(),
			record.EndMarker{Type: record.Abort, CoordinatorEpoch: max(producer.CoordinatorEpoch, 0)})
		_, err := log.Append(marker, record.Summary{Count: 1, MaxTimestamp: marker.MaxTimestamp(), Size: len(marker)},
			storage.AppendOptions{LeaderEpoch: t.partition.Epoch, AppendedAt: log.NowMs(), Origin: storage.FromCoordinator})
		if err != nil {
			return nil, 0, fmt.Errorf("abort the transaction of producer %d: %w", producer.ProducerID, err)
		}
	}
	for _, epoch := range log.Epochs() { // everything in an epoch of a last upload is a marker
		if epoch.Epoch > partition.Epoch {
			end = min(end, epoch.StartOffset)
		}
	}
	if err := errors.Join(log.Roll(), log.Flush()); err != nil {
		return nil, 0, err
	}
	jobs, err = Plan(UploadState{Segments: log.Segments(), RemoteEnd: from, Bound: math.MaxInt64}, Hold{})
	if err == nil && len(jobs) == 0 {
		err = errIncomplete
	}
	return jobs, int32(log.EndOffset() - end), err
}

func (t *Task) commitLast(ctx context.Context, commit command.CommitLastUpload) error {
	commit.ElapsedMs = t.options.Metadata.ElapsedMs()
	if _, err := t.propose(ctx, commit); err != nil {
		return err
	}
	for _, entry := range commit.Entries {
		t.logger().Info("uploaded segment of a deleted topic", "base", entry.BaseOffset, "end", entry.EndOffset,
			"bytes", entry.ObjectBytes, "upload", entry.UploadID.Hex())
	}
	return nil
}

// headingOf finds the topic of a task, which may be deleted.
func headingOf(img *image.Image, id kafka.TopicID) (image.Heading, bool) {
	if deleted, found := img.Deleted(id); found {
		return deleted.Topic.Heading(), true
	}
	return img.HeadingByID(id)
}
