package link

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

func (s *status) WriteText(w io.Writer) error {
	if len(s.Links) == 0 {
		line(w, "No links. `firn link create NAME --from HOST:PORT` creates one.")
	}
	for i := range s.Links {
		if i > 0 {
			fmt.Fprintln(w)
		}
		link := &s.Links[i]
		if link.Deleted {
			line(w, "link %s: deleted", link.Name)
			line(w, "source: cluster %s", link.Source)
		} else {
			line(w, "%s", summary(link))
			line(w, "source: %s, cluster %s, last response %s", strings.Join(link.Options.From, ","), link.Source,
				ago(link.ContactAt))
			line(w, "groups with offsets in this cluster: %d used at the source, %d here, %d on both sides",
				len(groups(link, view.LinkGroupAtSource)), len(groups(link, view.LinkGroupHere)),
				len(groups(link, view.LinkGroupOnBoth)))
		}
		if err := writeTopics(w, link.Topics); err != nil {
			return err
		}
		var notes strings.Builder
		writeSome(&notes, link.Transactions, func(t view.LinkTransaction) string {
			return "open transaction: " + transaction(t)
		})
		writeWarnings(&notes, link)
		if notes.Len() > 0 {
			fmt.Fprint(w, "\n", &notes)
		}
	}
	return nil
}

func summary(link *view.Link) string {
	text, p := "link "+link.Name+": "+link.Summarize(), link.Progress
	if link.State != view.LinkOpen && p.RecordsBehind >= 0 {
		text += ", " + records(p.RecordsBehind) + " behind"
	}
	if p.BytesPerSecond > 0 {
		text += ", " + human.Bytes(p.BytesPerSecond) + "/s"
	}
	if p.SecondsLeft > 0 {
		text += ", about " + seconds(p.SecondsLeft) + " left"
	}
	return text
}

func groups(link *view.Link, active string) (names []string) {
	for _, group := range link.Groups {
		if group.Active == active {
			names = append(names, group.Group)
		}
	}
	return names
}

func writeTopics(w io.Writer, topics []view.LinkTopic) error {
	if len(topics) == 0 {
		return nil
	}
	var rows [][]string
	for _, t := range topics {
		progress := []string{"-", "-", "-", "-"}
		if p := t.Progress; t.State != view.LinkOpen {
			progress[1], progress[3] = seconds(p.SecondsBehind), seconds(p.SecondsLeft)
			if p.RecordsBehind >= 0 {
				progress[0], progress[2] = cli.Decimal(p.RecordsBehind), human.Bytes(p.BytesPerSecond)+"/s"
			}
		}
		rows = append(rows, append([]string{t.Topic, t.State, strconv.Itoa(t.Partitions)}, progress...))
	}
	fmt.Fprintln(w)
	header := []string{"TOPIC", "STATE", "PARTITIONS", "RECORDS BEHIND", "TIME BEHIND", "RATE", "TIME LEFT"}
	return cli.Table(w, header, rows)
}

func writeWarnings(w io.Writer, link *view.Link) {
	if link.Reason != "" {
		line(w, "warning: %s", link.Reason)
	} else if len(link.Topics)+len(link.Skipped) == 0 {
		line(w, "note: the link has no topics yet; `firn link check %s` shows what it sees at the source", link.Name)
	}
	if link.ThrottledMs > 0 {
		line(w, "note: a quota at the source delays requests by %v", time.Duration(link.ThrottledMs)*time.Millisecond)
	}
	for _, t := range link.Topics {
		if t.Reason != "" && (link.Reason == "" || t.State != view.LinkWaiting) {
			line(w, "warning: topic %s is %s: %s", t.Topic, t.State, t.Reason)
		}
		if t.Advice != "" {
			line(w, "         %s", t.Advice)
		}
		if t.WrittenAtSource > 0 {
			line(w, "warning: topic %s has grown by %s at the source since its promotion", t.Topic, records(t.WrittenAtSource))
			line(w, "         This cluster does not get such records. Move the remaining producers.")
		}
	}
	if both := groups(link, view.LinkGroupOnBoth); len(both) > 0 {
		line(w, "warning: groups active on both sides: %s", listed(both, len(both)))
		line(w, "         They process records twice. Stop their consumers at the source.")
	}
	writeGroupWaits(w, link.Groups)
	writeSome(w, link.Skipped, func(s view.LinkSkipped) string {
		return "warning: topic " + s.Topic + " is not copied: " + s.Reason
	})
	writeSome(w, link.Events, event)
	writeSome(w, link.Warnings, func(text string) string { return "warning: " + text })
}

func writeGroupWaits(w io.Writer, groups []view.LinkGroup) {
	var waiting []view.LinkGroup
	var oldest view.LinkGroup
	for _, group := range groups {
		if len(group.WaitsFor) > 0 {
			waiting = append(waiting, group)
		}
		if group.SecondsBehind > oldest.SecondsBehind && len(group.HeldBy) > 0 {
			oldest = group
		}
	}
	writeSome(w, waiting, func(g view.LinkGroup) string {
		return "note: group " + g.Group + " cannot start here yet: it waits for the copy of " +
			listed(g.WaitsFor, len(g.WaitsFor))
	})
	if oldest.SecondsBehind > 0 {
		line(w, "note: after `promote --now`, groups would repeat about %s of input: their offsets wait for %s",
			seconds(oldest.SecondsBehind), listed(oldest.HeldBy, len(oldest.HeldBy)))
	}
}

func event(e view.LinkEvent) string {
	which := fmt.Sprintf("%s of %s-%d", offsets(e.StartOffset, e.EndOffset), e.Topic, e.Partition)
	switch e.Kind {
	case view.LinkGap:
		return fmt.Sprintf("gap: the copy lacks %s, which the source had already deleted (%s)", which, ago(e.At))
	case view.LinkCompacted:
		return fmt.Sprintf("compacted: the copy may lack tombstones in %s, which the source compacted first (%s)", which,
			ago(e.At))
	case view.LinkTruncated:
		return fmt.Sprintf("truncated: the copy dropped %s, which the source has lost (%s)", which, ago(e.At))
	}
	return fmt.Sprintf("%s: topic %s (%s)", strings.ReplaceAll(e.Kind, "_", " "), e.Topic, ago(e.At))
}
