package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/tiering/convert"
	plan "github.com/firnlog/firn/tiering/restore"
)

// ErrNeedsConsent is matched by the error of a restore that refuses to continue, because the bucket has no whole and
// recent state. RestoreOptions.At, AllowDamaged and SkipBackup choose what to give up.
var ErrNeedsConsent = errors.New("the restore needs consent")

// refusal is the error for ErrNeedsConsent. It also matches the error of its first reason.
type refusal struct {
	reasons []error
	options string
}

func (e *refusal) Error() string {
	var text strings.Builder
	text.WriteString(ErrNeedsConsent.Error() + ":\n")
	for _, reason := range e.reasons {
		fmt.Fprintf(&text, "  - %v\n", reason)
	}
	return text.String() + e.options
}

func (e *refusal) Unwrap() []error { return append([]error{ErrNeedsConsent}, e.reasons...) }

// checkConsent refuses a plan that is damaged or stale, unless the options accept that. The operator must get a chance
// to repair the bucket first: that is no longer possible once the restored cluster has continued without the records.
func (r *restoration) checkConsent(ctx context.Context, options plan.Options) error {
	if r.options.DryRun || r.options.AllowDamaged || breakage.RestoreTakesNewest {
		return nil
	}
	reasons := damageOf(r.plan)
	converted := r.plan.Backup != nil && r.plan.Backup.Converted
	if kept := r.keep != nil && *r.keep == r.plan.Choice; r.options.At.IsZero() && !kept && !converted {
		reasons = append(reasons, ageOf(r.plan)...)
	}
	if len(reasons) == 0 {
		return nil
	}
	return &refusal{reasons: reasons, options: r.describeOptions(ctx, options)}
}

// damageOf returns the reasons why a plan needs AllowDamaged. Deleted topics give none, because they get no logs.
func damageOf(planned *plan.Plan) (reasons []error) {
	if len(planned.LostShards) > 0 {
		reasons = append(reasons,
			fmt.Errorf("every checkpoint of cluster %s has a missing or corrupt shard", planned.Cluster.Hex()))
	}
	if b := planned.Backup; b != nil && len(b.Damaged) > 0 {
		reasons = append(reasons, fmt.Errorf("%w: %s", convert.ErrDamaged, b.Damaged[0]))
	}
	var damaged, unchecked []string
	count := 0
	for i := range planned.Topics {
		topic := &planned.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			count += len(p.Damaged)
			if len(p.Damaged) > 0 {
				damaged = append(damaged, fmt.Sprintf("%s-%d: %s", topic.Name, j, p.Damaged[0]))
			}
			if p.Unchecked != "" {
				unchecked = append(unchecked, fmt.Sprintf("%s-%d: %s", topic.Name, j, p.Unchecked))
			}
		}
	}
	if count > 0 {
		reasons = append(reasons,
			fmt.Errorf("objects in the bucket are missing or corrupt, or archived (%d, the first in %s)", count, damaged[0]))
	}
	if b := planned.Backup; b != nil && len(b.Blocked) > 0 {
		c := b.Blocked[0]
		reasons = append(reasons, fmt.Errorf("the remote segments of %s do not reach the backup, which every restore "+
			"converts for all topics; the first: %s-%d lacks the offsets [%d, %d)", human.Count(len(b.Blocked), "partition"),
			c.Topic.Name, c.Entry.Partition.Partition, c.RemoteEnd, c.From))
	}
	if len(unchecked) > 0 {
		reasons = append(reasons, fmt.Errorf("the objects of %s could not be checked; the first: %s",
			human.Count(len(unchecked), "partition"), unchecked[0]))
	}
	return reasons
}

// ageOf returns the reasons why a plan needs At or AllowDamaged.
func ageOf(planned *plan.Plan) (reasons []error) {
	if planned.Stale() {
		reasons = append(reasons, fmt.Errorf("the state that can be restored, of %s, is %s behind later writes",
			timeText(planned.StateAt()), (time.Duration(planned.BehindMs)*time.Millisecond).Round(time.Second)))
	}
	if len(planned.Lacks) > 0 {
		reasons = append(reasons, fmt.Errorf("the checkpoint that can be restored, of %s, lacks %s; the first: %s",
			timeText(planned.Checkpoint.WrittenAt), human.Count(len(planned.Lacks), "newer topic"), planned.Lacks[0]))
	}
	return reasons
}

// describeOptions plans the restore with each flag that gives consent, and says what that would lose.
func (r *restoration) describeOptions(ctx context.Context, options plan.Options) string {
	outcome := func(change func(*plan.Options)) string {
		changed := options
		change(&changed)
		other, err := plan.PlanOrSalvage(ctx, changed)
		if err != nil {
			return "fails: " + err.Error()
		}
		text := r.describeLoss(other)
		if len(damageOf(other)) > 0 || changed.At.IsZero() && len(ageOf(other)) > 0 {
			text += "; it also needs --allow-damaged"
		}
		return text
	}
	at, whole := "--at TIME: the search found no earlier state that is whole", r.plan.WholeAt
	if len(damageOf(r.plan)) == 0 {
		whole = r.plan.Time()
	}
	if whole != 0 {
		at = "--at " + plan.FormatTime(whole) + ": " + outcome(func(o *plan.Options) { o.At = time.UnixMilli(whole) })
	}
	damaged := r.plan
	if len(r.plan.Damaged) > 0 { // the flag prefers a newer checkpoint with lost shards
		salvaging := options
		salvaging.Salvage = true
		if salvaged, err := plan.PlanOrSalvage(ctx, salvaging); err == nil {
			damaged = salvaged
		}
	}
	lines := []string{
		"If the bucket is a copy that is still catching up, wait. Or repair the objects, which `firn restore --dry-run` " +
			"lists, and run the restore again. Otherwise choose what to lose:",
		at, "--allow-damaged: " + r.describeLoss(damaged),
	}
	if r.plan.Backup != nil {
		lines = append(lines, "--skip-backup: "+outcome(func(o *plan.Options) { o.Backup = nil }))
	}
	return strings.Join(lines, "\n  ")
}

func (r *restoration) describeLoss(other *plan.Plan) string {
	source := "checkpoint"
	if other.Backup != nil && other.Backup.Point != nil {
		source = "restore point"
	}
	lost := "no offset that the bucket shows"
	if offsets, partitions := other.Loss(r.plan); offsets > 0 {
		lost = fmt.Sprintf("at least %s in %s", human.Count(offsets, "offset"), human.Count(partitions, "partition"))
	}
	if other.Backup != nil && len(other.Backup.Damaged) > 0 {
		lost += ", plus the records from each damaged backup object on"
	}
	if len(other.LostShards) > 0 {
		lost += ", plus the contents of the lost shards"
	}
	return fmt.Sprintf("loses %s; committed offsets are those of the %s of %s", lost, source, timeText(other.StateAt()))
}
