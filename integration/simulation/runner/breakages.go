package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// neededParts are the parts that reach a breakage, and those that hide it, separated by commas.
type neededParts struct{ with, without string }

// breakageParts has a row for each breakage of a feature that only some seeds draw.
func breakageParts() map[string]neededParts {
	return map[string]neededParts{
		"stale-isr":                {"replica-pair", ""},
		"share-early-response":     {"share-group", "old-level"},
		"share-no-fence":           {"unaware-leader", "old-level"},
		"expire-early":             {"undo-records,delete-records", ""},
		"disable-by-disks":         {"tiered-storage,alter-topics", ""},
		"attach-only-appends":      {"read-replica", "old-level"},
		"attach-shows-hidden":      {"read-replica,undo-records,delete-records", "old-level"},
		"no-last-upload":           {"undo-topics", ""},
		"pack-forgets-aborted":     {"packed-objects,transactions", ""},
		"erase-keeps-local":        {"erasure", "old-level"},
		"erase-whole-batch":        {"erasure", "old-level"},
		"registry-stale-decision":  {"schemas", "old-level"},
		"registry-no-id-gap":       {"schemas-restored", "old-level"},
		"link-promotes-early":      {"link", "old-level,link-now,link-standby,disasters"},
		"restore-aborts-committed": {"restore,transactions,compaction", ""},
		"restore-reuses-offsets":   {"restore", "old-level"},
		"restore-takes-newest":     {"lagging-copies", ""},
		"import-trusts-position":   {"restore,import", ""},
		"recovery-keeps-outdated":  {"outdated-survivor,access-rules,temporary-topics,schemas", "old-level"},
		"link-drops-aborts":        {"link", "old-level"},
		"serve-unchecked":          {"intact-copies,rotten-segments", ""},
		"no-local-repair":          {"intact-copies,tiered-storage", ""},
		"no-object-repair":         {"intact-copies,rotten-objects", "old-level"},
		"retention-trusts-upload":  {"intact-copies,tiered-storage", "old-level"},
		"no-shard-repair":          {"rotten-shards", "old-level"},

		"backup-no-pause":              {"chained-jobs,restore-points,distant-broker", "old-level"},
		"backup-no-committing":         {"chained-jobs,calm-restores", "old-level"},
		"backup-uploads-do-not-wait":   {"chained-jobs,calm-restores", "old-level"},
		"backup-removal-does-not-wait": {"chained-jobs,calm-restores", "old-level"},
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

// findBreakages breaks each rule in turn, and runs the batch until a seed notices.
func (b batch) findBreakages(rules []string) error {
	var missed []error
	for _, rule := range rules {
		b.breakage = rule
		seeds, noticed := 0, false
		err := b.each(b.runBroken, func(found outcome) bool {
			seeds++
			if found.Failure != nil && !noticed {
				noticed = true
				fmt.Fprintf(b.out, "%s is found after %d seeds: ", rule, seeds)
				b.reportFailure(b.job(found.Seed), found)
			}
			return !noticed
		})
		if err != nil {
			return err
		}
		if !noticed {
			missed = append(missed, fmt.Errorf("none of %d seeds finds %s", seeds, rule))
		}
	}
	return errors.Join(missed...)
}

// runBroken runs a seed with the breakage. A timeout does not count, nor does a failure without the breakage.
func (b batch) runBroken(seed uint64) (outcome, error) {
	j := b.job(seed)
	found, err := b.execute(j)
	if err != nil || found.Failure == nil {
		return found, err
	}
	if found.Failure.Check == timedOut {
		found.Failure = nil
		return found, nil
	}
	j.breakage = ""
	intact, err := b.execute(j)
	if intact.Failure != nil {
		found.Failure = nil
	}
	return found, err
}
