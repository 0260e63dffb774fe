package health

import "github.com/firnlog/firn/admin/view"

// disabling reports partitions that still need their remote segments although tiered storage is disabled.
func (j *judge) disabling() {
	s := j.topicsWith(func(r *Report) []Trouble { return r.Disabling })
	topic := s.topics.first("TOPIC")
	j.find("tier_disabling_waits", view.Warning, s,
		"Tiered storage is disabled, but "+s.of("partition")+" still {needs its|need their} remote segments"+
			because(s.example.Reason)+". They stay readable and expire as usual, so keep the bucket.",
		"Bring all replicas in sync, with one more than `min.insync.replicas` if one lacks records. "+
			"Records that are only in the bucket are downloaded once they need at most half of the leader's free space. "+
			"`firn tier drop "+topic+" --dry-run` lists the records that are in the way, and without `--dry-run` deletes "+
			"them. Unless the topic is compacted, so does a `local.retention.ms` or `local.retention.bytes` that covers "+
			"only what the disks still have. "+
			"`firn topic alter "+topic+" -c remote.storage.enable=true` keeps them and resumes the uploads. "+
			"Do that too if the only replica is corrupt: the bucket may have the only intact copy.")
}
