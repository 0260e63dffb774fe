package health

import (
	"slices"

	"github.com/firnlog/firn/admin/view"
)

func (j *judge) bucket() {
	s, _ := j.nodesWith(func(r *Report) bool { return r.Bucket.Superseded })
	j.find("bucket_taken_over", view.Critical, s,
		"Another cluster was restored from this cluster's part of the bucket, so nothing is uploaded any more.",
		"Stop this cluster and use the other one.")
	if s, first := j.nodesWith(func(r *Report) bool { return r.Bucket.Error != "" }); first != nil {
		j.find("bucket_silent", view.Warning, s,
			"The object store does not answer "+ids("node", s.brokers)+because(first.Bucket.Error)+
				". Records on disk are served; older ones are not, and uploads wait.",
			"Check the store, the network to it and the credentials. Nodes keep trying, and their disks fill meanwhile.")
	}
	if s, first := j.nodesWith(func(r *Report) bool { return r.Bucket.CheckpointsLate > 0 }); first != nil {
		j.find("checkpoints_old", view.Warning, s,
			"Checkpoints have not succeeded on "+ids("node", s.brokers)+" for "+span(first.Bucket.CheckpointsLate)+
				": a restore from the bucket would lack the topics, settings and committed offsets since then.",
			"The log of {that node|those nodes} says why. Checkpoints need the object store and the metadata quorum.")
	}
	s, _ = j.nodesWith(func(r *Report) bool { return r.Bucket.Missing })
	j.find("bucket_missing", view.Notice, s,
		"The cluster has no object store, so topics cannot be tiered, and there is nothing to restore it from.",
		"Give all nodes the same `firn.object.store`.")
}

func (j *judge) uploads() {
	s := j.topicsWith(func(r *Report) []Trouble { return r.Uploads })
	j.find("uploads_behind", view.Warning, s,
		"Uploads of "+s.of("partition")+" are "+span(s.longest)+" behind: "+size(s.amount)+" wait on "+
			ids("broker", s.brokers)+", and stay on disk.",
		"`firn tier status` shows what waits. Check the object store, and whether "+
			"`remote.log.manager.copy.max.bytes.per.second` is below what producers write.")
}

// verification leaves out what a later and no less thorough one, on whichever node, has not found again.
func (j *judge) verification() {
	holds := func(r *Report) bool {
		return !slices.ContainsFunc(j.Reports, func(other Report) bool {
			return other.Verified.Whole && other.Verified.StartedAt > r.Verified.StartedAt &&
				other.Verified.Depth >= r.Verified.Depth
		})
	}
	s := j.topicsWith(func(r *Report) []Trouble {
		if len(r.Verified.Bad) == 0 || !holds(r) {
			return nil
		}
		return r.Verified.Bad
	})
	j.find("objects_damaged", view.Critical, s,
		"A verification has found "+s.of("object")+" missing or damaged in the bucket.",
		"`firn tier verify` lists {it|them}. Put {it|them} back from a copy or an earlier version in the store, and verify "+
			"again.")
	if s, first := j.nodesWith(func(r *Report) bool { return r.Verified.Stray > 0 && holds(r) }); first != nil {
		s.count = first.Verified.Stray
		j.find("objects_unknown", view.Notice, s,
			"A verification has found "+counted(s.count, "object")+" in the bucket that {belongs|belong} to no log.",
			"`firn tier verify` lists {it|them}. firn does not delete what it does not know.")
	}
}
