package node

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/verdict"
)

// maxInexactRows limits how many partitions that differ from the restore point are listed in the text output.
const maxInexactRows = 100

// usedPoint reports whether the restore used a restore point of the continuous backup.
func (r *restoreResult) usedPoint() bool { return r.Backup != nil && r.Backup.PointAt != "" }

func (r *restoreResult) writeBackup(w io.Writer) error {
	b := r.Backup
	if b == nil {
		fmt.Fprintln(w, "Partitions end at different times, so a transaction may be restored partially.")
		return nil
	}
	if b.Discontinued && !r.DryRun {
		fmt.Fprintln(w, "The lost cluster had a continuous backup, but these settings do not enable it. Once the new "+
			"cluster runs, enable it with `firn broker config -c firn.backup.interval.ms=5s`.")
	}
	for _, damaged := range b.Damaged[:min(len(b.Damaged), maxDamageLines)] {
		fmt.Fprintf(w, "Damaged backup: %s.\n", damaged)
	}
	if !r.usedPoint() {
		fmt.Fprintln(w, "No restore point can be read, so a transaction may be restored partially.")
		return nil
	}
	fmt.Fprintf(w, "The restore point is %s.\n", ageText(b.PointAgeMs))
	if b.PassedPoints > 0 {
		fmt.Fprintf(w, "Skipped %s whose objects are not all in the bucket.\n",
			human.Count(b.PassedPoints, "newer restore point"))
	}
	if size, partitions := human.Bytes(b.Bytes), human.Count(b.Partitions, "partition"); b.Partitions > 0 && r.DryRun {
		fmt.Fprintf(w, "The restore converts about %s of %s from the backup, with %s of scratch space in firn.data.dir.\n",
			size, partitions, human.Bytes(b.ScratchBytes))
	} else if b.Partitions > 0 {
		fmt.Fprintf(w, "Converted about %s of %s from the backup.\n", size, partitions)
	}
	if len(b.Uncovered) > 0 {
		fmt.Fprintf(w, "The backup does not cover these topics, which end with their remote segments: %s.\n",
			strings.Join(b.Uncovered, ", "))
	}
	if b.Exact && r.State != verdict.Whole {
		fmt.Fprintf(w, "\nApart from the problems above, the topics in the backup and the committed offsets are those "+
			"of %s.\n", b.PointAt)
		return nil
	}
	if b.Exact && len(b.Uncovered) > 0 {
		fmt.Fprintf(w, "\nExact only for the other tiered topics: they and the committed offsets are those of %s.\n"+
			"A transaction that also wrote to a topic outside the backup may be partial.\n", b.PointAt)
		return nil
	}
	if b.Exact {
		fmt.Fprintf(w, "\nExact: tiered topics and committed offsets are those of %s, and every transaction in them "+
			"is whole or absent.\n", b.PointAt)
		return nil
	}
	fmt.Fprintf(w, "\nNot exact: these partitions differ from the restore point of %s, so a transaction may be partial.\n",
		b.PointAt)
	var rows [][]string
	for _, p := range b.Inexact[:min(len(b.Inexact), maxInexactRows)] {
		rows = append(rows, []string{p.Topic, strconv.Itoa(int(p.Partition)), p.Reason})
	}
	err := cli.Table(w, []string{"TOPIC", "PARTITION", "REASON"}, rows)
	if more := len(b.Inexact) - len(rows); more > 0 {
		fmt.Fprintf(w, "%d more, which `-f json` lists.\n", more)
	}
	return err
}
