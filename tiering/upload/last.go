package upload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Last describes the final upload of a deleted partition, which copies the records that exist only on brokers to the
// bucket.
type Last struct {
	Partition Partition // its Epoch is the leader epoch that the deletion assigns to this broker
	Log       *storage.Log
	Unsure    bool // true if the log may lack acknowledged records
	// Diverges is true if the log's leader epochs were found to contradict those of the remote segments. None of its
	// records are then uploaded.
	Diverges bool
	decided  Commits // Scratch.Decided
}

// Commits determines which of a deleted partition's open transactions their coordinators have committed. The others can
// no longer commit. open maps the transactions' producer ids to producer epochs. The result maps the producer id of
// each committed transaction to the epoch for its commit marker.
type Commits func(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16, unsure bool) (
	map[int64]int16, error)

// Outcomes reads from the remote segments whether a transaction with uploaded records was committed.
type Outcomes func(context.Context, kafka.TopicIDPartition, storage.OpenTransaction) (bool, error)

// SetCommits sets the function that decides which open transactions of a deleted partition are committed. It must be
// called before UploadLast. Without it, transactions whose outcome is not in the remote segments are aborted.
func (u *Uploader) SetCommits(commits Commits) { u.commits = commits }

// SetOutcomes sets the function that looks up transaction outcomes in remote segments. It must be called before
// UploadLast.
func (u *Uploader) SetOutcomes(outcomes Outcomes) { u.outcomes = outcomes }

// UploadLast makes one attempt to upload a deleted partition's log up to its end, as if this broker had been elected
// leader.
//
// Another in-sync replica may do the same. Segments below the last stable offset hold the same records on both, and are
// committed one by one. The remaining segments are committed with a single command, so that only one replica's version
// of them takes effect.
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
	if log.LatestEpoch() > partition.Epoch { // the log has transaction markers from an earlier attempt
		stable = 0
	}
	var jobs []Job
	if log.EndOffset() > from && !last.Diverges && !breakage.NoLastUpload {
		var err error
		if jobs, commit.Aborted, err = t.planLast(ctx, last, partition, from); err != nil {
			return err
		}
		from = log.EndOffset()
		t.packing.planned(from) // segments that wait longer than behindAfter are not packed
		t.packing.hurry()
	}
	p := t.newPipeline(ctx, log)
	defer p.close()
	// jobs[:common] hold the same records on all replicas, and run in parallel. The remaining jobs run one at a time,
	// because a restore could otherwise mix different replicas' versions of those records.
	common := sort.Search(len(jobs), func(i int) bool { return jobs[i].EndOffset > stable || jobs[i].EndOffset >= from })
	for i, job := range jobs {
		for next := i + len(p.flights); next == i || next < common && p.awaitRoom(jobs[next]); next++ {
			p.add(jobs[next], len(jobs)-next)
		}
		object, err := p.oldest()
		if t.salvagesAtOnce(job, err) {
			job.Corrupt = true
			p.repeatOldest(job)
			object, err = p.oldest()
		}
		if err != nil {
			return err
		}
		p.removeOldest()
		defer object.lease.Release() // keep the lease: jobs[common:] are committed together at the end
		commit.Entries, commit.EndEpoch = append(commit.Entries, object.entry), log.EpochAt(job.EndOffset-1)
		if i < common {
			if err := t.commitLast(ctx, commit); err != nil {
				return err
			}
			commit.Entries = nil
			object.lease.Release()
		}
	}
	if len(jobs) > 0 && jobs[len(jobs)-1].EndOffset < from {
		return errIncomplete
	}
	commit.Done = true
	return t.commitLast(ctx, commit)
}

// salvagesAtOnce reports whether a deleted topic's upload should immediately retry a job without its corrupt batches. A
// later attempt would reopen the log and forget the damage.
func (t *Task) salvagesAtOnce(job Job, err error) bool {
	return errors.As(err, new(*damagedError)) && !job.Corrupt && t.maySalvage() == nil
}

var errIncomplete = errors.New("a corrupt segment cannot be uploaded")

// planLast ends a deleted partition's open transactions, rolls its log, and returns at least one upload job, along with
// the number of transactions aborted since the deletion. It must write the markers itself: no coordinator writes them
// to a deleted topic, and a remote segment must record the outcome of every transaction in it.
func (t *Task) planLast(ctx context.Context, last Last, partition *image.Partition, from int64) (
	jobs []Job, aborted int32, err error,
) {
	log := last.Log
	if log.AwaitsEpochs() {
		return nil, 0, errLacksEpochs
	}
	end := log.EndOffset()
	log.Lead(t.partition.Epoch)
	if err := t.replaceLostMarkers(ctx, last, partition.Tier); err != nil {
		return nil, 0, err
	}
	if err := t.endTransactions(ctx, last); err != nil {
		return nil, 0, err
	}
	for _, epoch := range log.Epochs() { // epochs after the deletion contain only transaction markers
		if epoch.Epoch > partition.Epoch {
			end = min(end, epoch.StartOffset)
		}
	}
	if err := errors.Join(log.Roll(), log.Flush()); err != nil {
		return nil, 0, err
	}
	if aborted, err = abortedFrom(log, end); err != nil {
		return nil, 0, err
	}
	jobs, err = Plan(UploadState{
		Segments: log.Segments(), RemoteEnd: from, Bound: math.MaxInt64, Salvage: t.maySalvage() == nil,
	}, Hold{})
	if err == nil && len(jobs) == 0 {
		err = errIncomplete
	}
	return jobs, aborted, err
}

// replaceLostMarkers ends each open transaction that has uploaded records, using the outcome found in the remote
// segments. It skips linked topics, because only an abort marker stops the link from resuming its copy if the deletion
// is undone.
func (t *Task) replaceLostMarkers(ctx context.Context, last Last, tier *image.TierState) error {
	topic, _ := topicInfoOf(t.options.Metadata.Image(), last.Partition.ID.ID)
	if t.uploader.outcomes == nil || tier.Segments == 0 || topic.Linked() {
		return nil
	}
	for _, open := range last.Log.OpenTransactions() {
		if !open.IsUploaded(storage.RemoteRange{StartOffset: tier.Start, EndOffset: tier.End}) {
			continue
		}
		committed, err := t.uploader.outcomes(ctx, last.Partition.ID, open)
		if err != nil {
			return fmt.Errorf("read the outcome of the transaction at offset %d: %w", open.FirstOffset, err)
		}
		end := record.EndMarker{Type: record.Abort, CoordinatorEpoch: max(open.CoordinatorEpoch, 0)}
		if committed {
			end.Type = record.Commit
		}
		if err := t.appendMarker(last.Log, open.ProducerID, open.ProducerEpoch, end); err != nil {
			return err
		}
	}
	return nil
}

// endTransactions writes commit markers for the open transactions that their coordinators have committed, and aborts
// the rest. An abort bumps the producer epoch. Otherwise, if the topic's deletion is undone, the producer could
// continue its transaction and commit only part of it.
func (t *Task) endTransactions(ctx context.Context, last Last) (err error) {
	log, open := last.Log, map[int64]int16{}
	producers := slices.DeleteFunc(log.Producers(), func(p storage.ProducerInfo) bool { return p.TxnStartOffset < 0 })
	for _, producer := range producers {
		open[producer.ProducerID] = producer.Epoch
	}
	var commits map[int64]int16
	ask := last.decided
	if ask == nil {
		ask = t.uploader.commits
	}
	if len(open) > 0 && ask != nil {
		if commits, err = ask(ctx, last.Partition.ID, open, last.Unsure); err != nil {
			return fmt.Errorf("ask the coordinators about open transactions: %w", err)
		}
	}
	for _, producer := range producers {
		end := record.EndMarker{Type: record.Commit, CoordinatorEpoch: max(producer.CoordinatorEpoch, 0)}
		epoch, committed := commits[producer.ProducerID]
		if !committed {
			end.Type, epoch = record.Abort, producer.Epoch
			if last.decided == nil {
				epoch = min(epoch, math.MaxInt16-1) + 1
			}
		}
		if err := t.appendMarker(log, producer.ProducerID, epoch, end); err != nil {
			return err
		}
	}
	return nil
}

func (t *Task) appendMarker(log *storage.Log, producerID int64, epoch int16, end record.EndMarker) error {
	marker := record.NewEndMarker(producerID, epoch, log.NowMs(), end)
	_, err := log.Append(marker, record.Summary{Count: 1, MaxTimestamp: marker.MaxTimestamp(), Size: len(marker)},
		storage.AppendOptions{
			LeaderEpoch: t.partition.Epoch, AppendedAt: log.NowMs(), Origin: storage.FromCoordinator, UseReserve: true,
		})
	if err != nil {
		return fmt.Errorf("end the transaction of producer %d: %w", producerID, err)
	}
	return nil
}

// abortedFrom counts the abort markers from an offset on.
func abortedFrom(log *storage.Log, offset int64) (int32, error) {
	if offset == log.EndOffset() {
		return 0, nil
	}
	aborted, err := log.AbortedTransactions(offset, log.EndOffset())
	return int32(len(aborted)), err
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

// topicInfoOf looks up a topic by id, including among the deleted topics.
func topicInfoOf(img *image.Image, id kafka.TopicID) (image.TopicInfo, bool) {
	if deleted, found := img.Deleted(id); found {
		return deleted.Topic.TopicInfo(), true
	}
	return img.TopicInfoByID(id)
}
