package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
)

const (
	// largeBatch is the size of a large record batch. A disk is reported as full if it has less free space than this
	// beyond its reserve.
	largeBatch = 2 << 20
	// fillingWithin is the warning horizon: a disk is reported if it is projected to fill within this time, which is long
	// enough to get a larger disk.
	fillingWithin = 7 * day
	// minWatched and maxWatched bound the period over which disk growth is measured. The minimum is long enough to tell a
	// trend from a burst, and the maximum to cover daily cycles.
	minWatched, maxWatched = 3 * time.Hour, 3 * day
	// sampleEvery is the interval between the samples of a History. It limits a History to a few hundred samples.
	sampleEvery = 10 * time.Minute
)

// History holds samples of a disk's free space, oldest first.
type History []Sample

// Sample is the maximum free space in the period of sampleEvery that starts at At.
type Sample struct {
	At   time.Time
	Free int64
}

// With adds a measurement of free space and returns the updated history. Like append, it may modify h.
func (h History) With(at time.Time, free int64) History {
	if last := len(h) - 1; last >= 0 && at.Sub(h[last].At) < sampleEvery {
		h[last].Free = max(h[last].Free, free)
		return h
	}
	return append(slices.DeleteFunc(h, func(s Sample) bool { return at.Sub(s.At) > maxWatched }), Sample{at, free})
}

// Growth returns the sustained growth of disk usage and the period over which it was measured, or zeros if the history
// is shorter than minWatched. It compares the maximum free space in each third of the history and takes the smaller
// drop, which ignores both retention cycles and a single large import.
func (h History) Growth() (bytesPerSecond float64, watched time.Duration) {
	if len(h) < 3 || h[len(h)-1].At.Sub(h[0].At) < minWatched {
		return 0, 0
	}
	var most [3]int64
	for i, sample := range h {
		third := 3 * i / len(h)
		most[third] = max(most[third], sample.Free)
	}
	watched = h[len(h)-1].At.Sub(h[0].At)
	return float64(max(0, min(most[0]-most[1], most[1]-most[2]))) / (watched.Seconds() / 3), watched
}

// secondsLeft returns the time until a filling disk rejects writes.
func (d *Disk) secondsLeft() float64 { return float64(d.Free+d.Evictable-d.Reserve) / d.Growth }

// disks reports disk problems. Each disk appears only under the first check that it matches.
func (j *judge) disks() {
	const relief = "Reduce `retention.ms` or `local.retention.ms` of large topics, add disk space, or reassign " +
		"partitions to other brokers with `firn reassign plan`."
	taken := map[*Disk]bool{}
	for _, check := range []struct {
		name, severity string
		fits           func(*Disk) bool
		what           func(*Disk) string
		advice         string
	}{
		{"directories_failed", view.Warning, func(d *Disk) bool { return d.Failed },
			func(d *Disk) string { return "has failed" + because(d.Reason) },
			"Repair or replace the disk, then restart the broker. The broker's log has the details."},
		{"disks_full", view.Critical, func(d *Disk) bool { return d.Total > 0 && d.Free < d.Reserve+largeBatch },
			func(d *Disk) string {
				return "is full, with " + human.Bytes(d.Free) + " free: produce requests are rejected"
			},
			"Free space on that disk or enlarge it. If partition logs fill it, reduce `retention.ms` or `local.retention.ms` " +
				"of large topics."},
		{"disks_nearly_full", view.Warning, func(d *Disk) bool { return d.Total > 0 && d.Free < 2*d.Reserve },
			func(d *Disk) string {
				return "has " + human.Bytes(d.Free) + " free; at " + human.Bytes(d.Reserve) + ", produce requests will be rejected"
			}, relief},
		{"disks_filling", view.Warning,
			func(d *Disk) bool { return d.Total > 0 && d.Growth > 0 && d.secondsLeft() < fillingWithin.Seconds() },
			func(d *Disk) string {
				return fmt.Sprintf("will be full in %s at the growth rate of the last %s (%s free)",
					span(time.Duration(d.secondsLeft())*time.Second), span(d.Watched), human.Bytes(d.Free))
			}, relief},
	} {
		s, what := &subject{}, ""
		var worst *Disk
		for i := range j.Reports {
			report := &j.Reports[i]
			for k := range report.Disks {
				disk := &report.Disks[k]
				if taken[disk] || !check.fits(disk) || !disk.Failed && j.handedOverFullDisk(report) {
					continue
				}
				taken[disk] = true
				s.count++
				s.addBroker(report.Node)
				if worst == nil || disk.Free < worst.Free {
					worst, what = disk, fmt.Sprintf("Directory %s on node %d %s.", sanitized(disk.Path), report.Node,
						check.what(disk))
				}
			}
		}
		if s.count > 1 {
			what += fmt.Sprintf(" It is one of %d such directories, on %s.", s.count, ids("node", s.brokers))
		}
		j.find(check.name, check.severity, s, what, check.advice)
	}
}

func (j *judge) logs() {
	s := j.topicsWith(func(r *Report) []Trouble { return r.Offline })
	j.find("logs_offline", view.Warning, s,
		s.of("log")+" on "+ids("broker", s.brokers)+" {is|are} offline or corrupt"+because(s.example.Reason)+".",
		j.offlineLogAdvice())
	j.recordsLost()
}

func (j *judge) recordsLost() {
	s := j.topicsWith(func(r *Report) []Trouble { return slices.Concat(r.Lost, r.Unkept) })
	what := "Committed records of " + s.topics.text("topic") +
		" are lost, because a leader was elected without them or they were corrupt."
	var advice []string
	if kept := j.topicsWith(func(r *Report) []Trouble { return r.Lost }); kept.count > 0 {
		what += " Copies are kept on " + ids("broker", kept.brokers) + because(kept.example.Reason) + "."
		advice = append(advice, "`firn log dump PATH` prints them. Produce again those that you need, then delete the "+
			"{directory|directories} ending in `-lost-damaged`.")
	}
	if unkept := j.topicsWith(func(r *Report) []Trouble { return r.Unkept }); unkept.count > 0 {
		what += " There is no complete copy on " + ids("broker", unkept.brokers) + "."
		advice = append(advice, "The broker has logged the lost offsets, and reports the missing copy until it restarts.")
	}
	j.find("records_lost", view.Warning, s, what, strings.Join(advice, " "))
}

func (j *judge) cleaner() {
	s := j.topicsWith(func(r *Report) []Trouble { return r.SetAside })
	j.find("logs_set_aside", view.Warning, s,
		"The log cleaner has marked "+s.of("log")+" on "+ids("broker", s.brokers)+" as uncleanable"+
			because(s.example.Reason)+": {it grows|they grow} without being compacted.",
		"Fix the cause, then run `firn topic compact "+s.topics.first("TOPIC")+"`.")
}
