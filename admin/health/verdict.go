package health

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/verdict"
)

// Facts combines the risk with the nodes' health reports into the input of the verdict.
func (r *Risk) Facts(reports []Report) *verdict.Facts {
	facts := r.Leaders.Clone()
	facts.AddIf(r.ControllerUnchecked, verdict.ControllerUnchecked)
	facts.AddIf(r.BackupNotTaken, verdict.BackupNotTaken)
	if r.Rounds != nil {
		facts.Add(verdict.BackupBehind, verdict.Cluster, 1, r.Rounds.SinceComplete)
		facts.AddIf(r.Rounds.Damaged, verdict.BackupDamaged)
	}
	for i := range reports {
		report := &reports[i]
		facts.AddIf(report.Bucket.Wrong, verdict.BucketWrong)
		facts.AddIf(report.Bucket.Superseded || report.Bucket.Ahead, verdict.UploadsStopped)
		if late := report.Bucket.CheckpointsLate; late > 0 {
			facts.Add(verdict.CheckpointsOld, verdict.Cluster, 1, late)
		}
		for _, late := range report.Uploads {
			facts.Add(verdict.UploadsBehind, late.Name, late.Count, late.For)
		}
		for _, corrupt := range report.Corrupt {
			facts.Add(verdict.RecordsCorrupt, corrupt.Name, corrupt.Count, 0)
		}
	}
	addDamage(facts, reports)
	return facts
}

// addDamage adds the missing or corrupt objects. Several replicas and a verification may report the same ones.
func addDamage(facts *verdict.Facts, reports []Report) {
	counted := map[kafka.TopicPartition]int{}
	for i := range reports {
		for _, damaged := range reports[i].Objects {
			partition := kafka.TopicPartition{Topic: damaged.Topic, Partition: damaged.Partition}
			more := max(0, damaged.Count-counted[partition])
			counted[partition] += more
			facts.Add(verdict.ObjectsDamaged, damaged.Topic, more, 0)
		}
	}
	for i := range reports {
		if verified := &reports[i].Verified; len(verified.Bad) > 0 && verified.Holds(reports) {
			for _, bad := range verified.Bad {
				facts.AddAtLeast(verdict.ObjectsDamaged, bad.Name, bad.Count, 0)
			}
		}
	}
}

func (j *judge) hasReason(kind string) bool {
	return slices.ContainsFunc(j.risk.Reasons, func(r view.RiskReason) bool { return r.Kind == kind })
}

// explains reports whether a finding is the cause of a reason of the verdict.
func explains(finding *view.HealthFinding, reason *view.RiskReason) bool {
	if finding.Severity == view.Notice {
		return false
	}
	switch finding.Check {
	case "bucket_taken_over", "bucket_ahead":
		return reason.Kind == verdict.UploadsStopped
	case "quorum_without_leader", "controller_silent", "brokers_silent", "brokers_fenced", "brokers_isolated",
		checkUnauthorized, "partitions_offline", "partitions_unavailable", "logs_offline", "directories_failed":
		return reason.State == verdict.Unknown
	}
	return finding.Check == reason.Kind
}

// unexplainedRisk reports the reasons of the verdict that no other finding covers, so that any state but whole is at
// least a warning. It must be the last check.
func (j *judge) unexplainedRisk() {
	if j.risk == nil {
		return
	}
	s := &subject{}
	var texts []string
	for _, reason := range j.risk.Reasons {
		if slices.ContainsFunc(j.findings, func(f view.HealthFinding) bool { return explains(&f, &reason) }) {
			continue
		}
		s.count, texts = 1, append(texts, reason.Text)
		for _, topic := range reason.Topics {
			s.topics.add(topic, j.sight.Topic)
		}
	}
	j.find("restore_at_risk", view.Warning, s, "A restore from the bucket may not be whole. "+strings.Join(texts, " "),
		"If this lasts, check the controller's log. `firn tier status` shows the affected topics, and "+
			"`firn restore --dry-run` checks the bucket.")
}
