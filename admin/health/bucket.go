package health

import (
	"slices"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
)

// ownership reports the nodes that have stopped writing to the bucket, because another cluster has taken it over, it is
// the wrong bucket, or it is ahead of the cluster's metadata.
func (j *judge) ownership() {
	const effect = ". Nothing is uploaded or deleted, and local segments stay on disk."
	if s, first := j.nodesWith(func(r *Report) bool { return r.Bucket.Superseded }); first != nil {
		j.find("bucket_taken_over", view.Critical, s,
			"Another cluster was restored from this cluster's prefix in the bucket"+because(first.Bucket.Evidence)+effect,
			"Stop this cluster and use the other one. `firn consume` copies records that only this cluster has. "+
				"If the other one has never started, `firn tier adopt --take-back SUCCESSOR` undoes the restore.")
	}
	if s, first := j.nodesWith(func(r *Report) bool { return r.Bucket.Wrong }); first != nil {
		j.find("bucket_wrong", view.Critical, s,
			"The object store of "+ids("node", s.brokers)+" is not the one that the cluster has used, or is an incomplete "+
				"copy of it"+because(first.Bucket.Evidence)+effect,
			"Correct `firn.object.store` and restart, or finish copying the objects. If they are permanently lost, stop one "+
				"node and run `firn tier adopt` with its settings.")
	}
	if s, first := j.nodesWith(func(r *Report) bool { return r.Bucket.Ahead }); first != nil {
		j.find("bucket_ahead", view.Critical, s,
			"The bucket is ahead of this cluster, which runs from old disk snapshots or has a clone"+
				because(first.Bucket.Evidence)+effect,
			"Stop this cluster. Use the copy that is current or, if it is lost, run `firn restore`. To continue with this "+
				"one instead, stop the other and run `firn tier adopt`, which lists what that gives up.")
	}
}

func (j *judge) bucket() {
	j.ownership()
	if s, first := j.nodesWith(func(r *Report) bool { return r.Bucket.Error != "" }); first != nil {
		j.find("bucket_silent", view.Warning, s,
			"The object store is not responding to "+ids("node", s.brokers)+because(first.Bucket.Error)+
				". Local records are still served; reads of remote segments fail, and uploads are delayed.",
			"Check the object store, the network and the credentials. The nodes keep retrying, and their disks fill in the "+
				"meantime.")
	}
	if s, first := j.nodesWith(func(r *Report) bool { return r.Bucket.CheckpointsLate > 0 }); first != nil {
		j.find("checkpoints_old", view.Warning, s,
			"Checkpoints have not succeeded on "+ids("node", s.brokers)+" for "+span(first.Bucket.CheckpointsLate)+
				": a restore from the bucket would lose the changes to topics, settings and committed offsets since then.",
			"Check the log of {that node|those nodes} for the cause. Checkpoints need the object store and the metadata "+
				"quorum. If the bucket is full, see `firn tier gc --help`.")
	}
	s := j.topicsWith(func(r *Report) []Trouble { return r.Outrun })
	j.find("offsets_unprotected", view.Warning, s,
		s.of("partition")+" {has|have} outrun the margin of the last checkpoint for "+span(s.longest)+
			": a restore or recovery could give "+human.Count(int(s.amount), "offset")+" to other records, which readers "+
			"with stored offsets would skip.",
		"Make checkpoints succeed again: they need the object store and the metadata quorum, and the controller's "+
			"log has the cause. If you restore or recover before that, reset the offsets that readers of these topics "+
			"store outside firn.")
	s, _ = j.nodesWith(func(r *Report) bool { return r.Bucket.Missing })
	j.find("bucket_missing", view.Notice, s,
		"The cluster has no object store, so it cannot use tiered storage and cannot be restored from a bucket.",
		"Set `firn.object.store` to the same value on all nodes.")
}

// deletionsLate is how long garbage collection may fail before it is reported.
const deletionsLate = time.Minute

// deletions reports failing garbage collection, unless it only fails because the store or the quorum is unavailable. It
// loses no records, so it is no part of the verdict.
func (j *judge) deletions() {
	s, first := j.nodesWith(func(r *Report) bool {
		return r.Bucket.DeletionsFailing > deletionsLate && r.Bucket.Error == "" && r.Node == j.Quorum.Leader
	})
	if first == nil {
		return
	}
	j.find("deletions_failing", view.Warning, s,
		"Objects could not be deleted from the bucket for "+span(first.Bucket.DeletionsFailing)+
			because(j.unlessHidden(first.Bucket.DeletionError))+". Deleted and expired records stay there, and are billed.",
		"Allow the nodes to delete objects, and check the bucket's policy and locks. `firn tier gc` shows the last error. "+
			"The controller retries at least every 2 minutes.")
}

func (j *judge) uploads() {
	s := j.topicsWith(func(r *Report) []Trouble { return r.Uploads })
	j.find("uploads_behind", view.Warning, s,
		"Uploads of "+s.of("partition")+" are "+span(s.longest)+" behind: "+human.Bytes(s.amount)+" pending on "+
			ids("broker", s.brokers)+", which cannot be deleted from disk until uploaded.",
		"`firn tier status` shows the pending uploads. Check the object store, and whether "+
			"`remote.log.manager.copy.max.bytes.per.second` is below the produce rate.")
	s = j.topicsWith(func(r *Report) []Trouble { return r.Corrupt })
	j.find("records_corrupt", view.Warning, s,
		"Records of "+s.of("partition")+" were corrupt before their upload, and had no other replica"+
			because(s.example.Reason)+". Consumers get an error at those offsets.",
		"`firn tier verify "+s.topics.first("TOPIC")+"` lists the offsets. Move consumers past them with `firn group seek`, "+
			"or accept the loss with `firn erase "+s.topics.first("TOPIC")+" --offsets FILE`, which turns them into a gap.")
}

// Holds reports whether this verification of the bucket is still current: none of the reports contains a later,
// complete verification that is at least as thorough.
func (v *Verified) Holds(reports []Report) bool {
	return !slices.ContainsFunc(reports, func(other Report) bool {
		return other.Verified.Whole && other.Verified.StartedAt > v.StartedAt && other.Verified.Depth >= v.Depth
	})
}

func (j *judge) verification() {
	holds := func(r *Report) bool { return r.Verified.Holds(j.Reports) }
	j.objects()
	if s, first := j.nodesWith(func(r *Report) bool { return r.Verified.Stray > 0 && holds(r) }); first != nil {
		s.count = first.Verified.Stray
		j.find("objects_unknown", view.Notice, s,
			"Verification found "+human.Count(s.count, "object")+" in the bucket that {belongs|belong} to no partition.",
			"`firn tier verify` lists {it|them}. firn does not delete unknown objects.")
	}
}
