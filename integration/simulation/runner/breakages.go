package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/integration/simulation"
)

// breakage says which check must find a deliberate bug, and how.
type breakage struct {
	// part has the check, and is drawn. It is empty for a check that several parts run, such as those of the ledgers.
	part string
	// says is in the message of that check.
	says string
	// with are the other parts that reach the bug, and without those that hide it, separated by commas.
	with, without string
}

// allOthers in without leaves out every optional part. It is for a check that most other faults would excuse.
const allOthers = "*"

func (b breakage) isFoundBy(f *simulation.Failure) bool {
	return (b.part == "" || f.Check == b.part) && strings.Contains(f.Message, b.says)
}

// breakages has a row for each rule of internal/breakage that a seed can reach.
func breakages() map[string]breakage {
	return map[string]breakage{
		"no-epoch-check":               {"same-lineage", "the epoch of offset", "", ""},
		"early-acknowledgement":        {"committed-everywhere", "but relies on", "", ""},
		"truncation-by-high-watermark": {"committed-everywhere", "but relies on", "", ""},
		"no-fence":                     {"replicas-agree", "but its epochs are", "", ""},
		"epoch-twice":                  {"one-leader-per-epoch", "has led in that epoch", "", ""},
		"two-minimums":                 {"committed-everywhere", "but relies on", "", ""},
		"stale-isr":                    {"committed-everywhere", "but relies on", "replica-pair", ""},
		"join-without-fetch":           {"joins-by-fetching", "without a fetch", "writers,acks-1,cut-line", ""},
		"leak-memory":                  {"bounded-resources", "the heap has", "", ""},
		"share-early-response":         {"", "is delivered again", "share-group", ""},
		"share-no-fence":               {"", "is delivered again", "unaware-leader", ""},
		"expire-early":                 {"hidden-records", "before they were due", "undo-records,delete-records", ""},
		"disable-by-disks":             {"", "but its settings", "tiered-storage,alter-topics", ""},
		"attach-only-appends":          {"read-replica", "the read replica serves", "", ""},
		"attach-shows-hidden": {
			"read-replica", ", and the checkpoint", "undo-records,delete-records", "",
		},
		"journal-outlives-truncation": {
			"own-words", "failed to open log", "writers,acks-1,kill,cut-off-leader,isolation,all-crash",
			"group-flush,no-flush,tiered-storage,default-timers,link,disasters",
		},
		"compaction-forgets-producer": {
			"replicas-agree", "has the producer state", "compaction,transactions", "",
		},
		"last-upload-stalls": {
			"hidden-records", "is still kept", "default-timers,tiered-storage,recreated-topic", "truthful-health",
		},
		"compact-past-stable":     {"open-keys", "the latest record of a key of", "", ""},
		"no-last-upload":          {"committed-everywhere", "but relies on", "undo-topics", ""},
		"pack-forgets-aborted":    {"packed-objects", "packing has dropped", "transactions", ""},
		"erase-keeps-local":       {"erased-records", "is done, but", "erasure", ""},
		"erase-whole-batch":       {"", "and is missing from", "erasure", ""},
		"registry-stale-decision": {"schemas-agree", "versions with the acknowledged id", "", ""},
		"registry-no-id-gap": {
			"schemas-restored", "the restored registry assigns id", "tiered-storage", "restore-at-the-end",
		},
		"link-promotes-early": {
			"link", "was promoted at offset", "", "link-now,link-standby,disasters",
		},
		"link-drops-aborts":        {"link", "nobody has committed", "", ""},
		"restore-aborts-committed": {"replicas-agree", "by its marker", "restore,transactions,compaction", ""},
		"restore-reuses-offsets":   {"", "and is now", "restore", ""},
		"election-ignores-backup":  {"lost-only-replica", "has lost records of the backup", "", allOthers},
		"restore-takes-newest":     {"lagging-copies", "without consent", "", ""},
		"restore-ignores-point":    {"restore-points", "the bucket has a restore point", "", ""},
		"shorter-log-ignores-backup": {
			"shorter-only-replica", "has returned without records of its backup", "", allOthers,
		},
		"restore-omits-lost-offset": {
			"", "does not list it as lost", "restore", "",
		},
		"restore-forgets-deletions": {
			"no-leaked-objects", "the bucket still has", "restore,temporary-topics", "",
		},
		"import-trusts-position": {"import", "the topic lacks its row", "restore", ""},
		"recovery-keeps-outdated": {
			"outdated-survivor", "the last checkpoint", "access-rules,temporary-topics,schemas", "",
		},
		"serve-unchecked":         {"", "has served the batch", "intact-copies,rotten-segments", ""},
		"no-local-repair":         {"intact-copies", "are repaired", "tiered-storage", ""},
		"no-object-repair":        {"", "still has", "intact-copies,rotten-objects", ""},
		"recovery-resets-offsets": {"offset-commits", "is fetched", "quorum-recovery,writers", ""},
		"retention-trusts-upload": {"intact-copies", "has deleted the last copy", "tiered-storage", ""},
		"no-shard-repair":         {"rotten-shards", "the newest checkpoint can be read", "", ""},
		"gc-keeps-indexes": {
			"indexing", "every index has its segment", "retention", "disasters,bucket-in-order,own-words",
		},
		"backup-no-pause": {
			"restore-points", "the jobs count offset", "chained-jobs,distant-broker", "",
		},
		"backup-no-committing":         {"calm-restores", "is partial after a restore", "chained-jobs", ""},
		"backup-uploads-do-not-wait":   {"calm-restores", "the restore is not exact", "chained-jobs", ""},
		"backup-removal-does-not-wait": {"calm-restores", "the restore is not exact", "chained-jobs", ""},
	}
}

// addParts adds parts to a list, except those in another list.
func addParts(list, parts, except string) string {
	named := strings.Split(list+","+except, ",")
	for part := range strings.SplitSeq(parts, ",") {
		if part != "" && !slices.Contains(named, part) {
			list += "," + part
		}
	}
	return strings.TrimPrefix(list, ",")
}

// findBreakages breaks each rule in turn, and runs the batch until the rule's check fails.
func (b batch) findBreakages(rules []string) error {
	var missed []error
	for _, rule := range rules {
		wanted, known := breakages()[rule]
		if !known {
			return fmt.Errorf("%s has no row in runner/breakages.go", rule)
		}
		b.breakage = rule
		seeds, noticed := 0, false
		err := b.each(b.runBroken, func(found outcome) bool {
			seeds++
			switch {
			case found.Failure == nil || noticed:
			case wanted.isFoundBy(found.Failure):
				noticed = true
				fmt.Fprintf(b.out, "%s is found after %d seeds: ", rule, seeds)
				b.reportFailure(b.job(found.Seed), found)
			default:
				fmt.Fprintf(b.out, "%s: seed %d fails in another check, of %s: %.200s\n", rule, found.Seed,
					found.Failure.Check, found.Failure.Message)
			}
			return !noticed
		})
		if err != nil {
			return err
		}
		if !noticed {
			missed = append(missed, fmt.Errorf("none of %d seeds finds %s with the check %q", seeds, rule, wanted.says))
		}
	}
	return errors.Join(missed...)
}

// runBroken runs a seed with the breakage. A failure of its check does not count if the seed also fails without it.
func (b batch) runBroken(seed uint64) (outcome, error) {
	j := b.job(seed)
	found, err := b.execute(j)
	if err != nil || found.Failure == nil || !breakages()[j.breakage].isFoundBy(found.Failure) {
		return found, err
	}
	j.breakage = ""
	intact, err := b.execute(j)
	if intact.Failure != nil {
		found.Failure = nil
	}
	return found, err
}
