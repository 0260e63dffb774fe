//go:build integration && long

package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// awaitRisk waits until the controller runs the backup, and a check accepts the cluster's report on it.
func (s *soak) awaitRisk(what string, check func(view.Risk) error) {
	s.t.Helper()
	s.await(what, func(ctx context.Context) error {
		var status view.TierStatus
		if err := requestJSON(ctx, s.consoles[survivor], view.PathTier, nil, &status); err != nil {
			return err
		}
		if status.Risk == nil || status.Risk.Backup.CompleteAgeMs < 0 {
			return fmt.Errorf("no controller runs the backup: %+v", status.Risk)
		}
		return check(*status.Risk)
	})
}

// awaitRestorePoint waits for a complete restore point that is newer than a time.
func (s *soak) awaitRestorePoint(after time.Time) {
	s.t.Helper()
	s.awaitRisk("take a restore point", func(risk view.Risk) error {
		if risk.Backup.CompleteAgeMs >= time.Since(after).Milliseconds() {
			return fmt.Errorf("the backup is behind: %+v", risk)
		}
		return nil
	})
}

// expectNoBackupGarbage waits until the idle cluster keeps only its newest restore point, and the objects of that.
func (s *soak) expectNoBackupGarbage() {
	count := func(kind string) int { return len(s.inBucket("*", "backup", kind, "*")) }
	s.awaitRisk("delete old backup objects", func(risk view.Risk) error {
		points, snapshots, records := count("points"), count("offsets"), count("records")
		if points != 1 || snapshots > soakOffsetsPartitions || records != risk.Backup.Objects {
			return fmt.Errorf("the bucket has %d points, %d snapshots and %d objects with records, of which %d are needed",
				points, snapshots, records, risk.Backup.Objects)
		}
		return nil
	})
}

// writeUnsealed writes records that reach the bucket only through the backup, and waits until they have.
func (s *soak) writeUnsealed() *loader {
	const topic, records = "unsealed", 20
	s.run("broker config -c firn.tier.roll.ms=3600000")
	s.cluster.Nodes[survivor].createReplicated(topic, 1, 3, "retention.ms=-1", "local.retention.ms=-2")
	l := newLoader(s.t, Other(s.t, s.brokers[survivor]), topic, s.optionsOf("app")...)
	l.start(func(i int) int { return i }, 500*time.Millisecond)
	s.await("write the last records", func(context.Context) error {
		if l.acked.Load() < records {
			return errors.New("too few are acknowledged")
		}
		return nil
	})
	l.finish()
	s.awaitRisk("back up all records", func(risk view.Risk) error {
		if risk.AgeMs != 0 || risk.Uncovered > 0 {
			return errors.New(risk.Summary)
		}
		return nil
	})
	return l
}

// restoreExactly restores into a directory. The restore must be exact, and take records from the backup.
func (s *soak) restoreExactly(dir string) {
	args := []string{"restore", "--data-dir", dir, "--store", s.store, "-f", "json"}
	output := Command{Path: Firn(s.t), Args: args}.Output(s.t)
	s.t.Log(output)
	var report struct {
		Backup struct {
			Exact     bool `json:"exact"`
			Converted int  `json:"converted_partitions"`
		} `json:"backup"`
	}
	orFail(s.t, json.Unmarshal([]byte(output), &report))
	if !report.Backup.Exact || report.Backup.Converted == 0 {
		s.t.Errorf("the restore's use of the backup is %+v, want it exact and with converted partitions", report.Backup)
	}
}
