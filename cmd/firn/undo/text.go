package undo

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// text is a type constraint for a pointer to a command result T that can be printed as text.
type text[T any] interface {
	*T
	WriteText(w io.Writer) error
}

// The results of `undo list`, `undo topic`, `undo records` and `undo drop`.
type (
	list          view.Undo
	undoneTopic   view.UndoneTopic
	undoneRecords view.UndoneRecords
	dropped       view.Dropped
)

func (l *list) WriteText(w io.Writer) error {
	if len(l.Topics)+len(l.Records) == 0 {
		return line(w, "There are no deleted topics or hidden records to bring back.")
	}
	var rows [][]string
	for i := range l.Topics {
		topic, offsets := &l.Topics[i], int64(0)
		for _, p := range topic.Partitions {
			offsets += p.End - p.Start
		}
		what := "topic, deleted " + time.UnixMilli(topic.DeletedAt).UTC().Format(time.RFC3339)
		rows = append(rows, []string{
			topic.Topic, topic.TopicID, what, cli.Decimal(offsets), size(topic.Bytes), left(topic.LeftMs, false),
		})
	}
	for _, r := range l.Records {
		rows = append(rows, []string{
			r.Topic, r.TopicID, span(r.Partition, r.From, r.To), cli.Decimal(r.To - r.From), size(r.Bytes),
			left(r.LeftMs, r.Held),
		})
	}
	err := cli.Table(w, []string{"TOPIC", "ID", "REMOVED", "OFFSETS", "BYTES", "TIME LEFT"}, rows)
	for i := range l.Topics {
		err = errors.Join(err, writeGaps(w, &l.Topics[i], "are not uploaded yet", "would move"))
	}
	return err
}

// writeGaps lists a deleted topic's possibly missing records, aborted transactions and moved group offsets.
func writeGaps(w io.Writer, topic *view.DeletedTopic, uploading, moves string) (err error) {
	for _, p := range topic.Partitions {
		name := fmt.Sprintf("%s-%d", topic.Topic, p.Partition)
		switch p.State {
		case view.UndoUploading:
			err = errors.Join(err, line(w, "%s: any records from offset %d on %s (brokers %s).", name, p.End, uploading,
				cli.JoinIDs(p.Brokers)))
		case view.UndoUnsure:
			err = errors.Join(err, line(w, "%s: records from offset %d on may be missing.", name, p.End))
		}
		if p.Aborted > 0 {
			err = errors.Join(err, line(w, "%s: aborted %s.", name, human.Count(int(p.Aborted), "open transaction")))
		}
	}
	for _, m := range topic.Moved {
		err = errors.Join(err, line(w, "%s-%d: the offset of group %s %s back from %d to %d.", topic.Topic, m.Partition,
			m.Group, moves, m.Committed, m.Restored))
	}
	return err
}

func (u *undoneTopic) WriteText(w io.Writer) error {
	topic, as := &u.Deleted, ""
	if u.Topic != topic.Topic {
		as = " as " + u.Topic
	}
	return errors.Join(
		line(w, "Brought back topic %s%s: %s, %s, and the offsets of %s.", topic.Topic, as,
			human.Count(len(topic.Partitions), "partition"), size(topic.Bytes), human.Count(len(topic.Groups), "group")),
		writeGaps(w, topic, "are lost, because they were not uploaded", "moved"))
}

func (u *undoneRecords) WriteText(w io.Writer) (err error) {
	for _, r := range u.Records {
		err = errors.Join(err, line(w, "Brought back %s of %s.", span(r.Partition, r.From, r.To), r.Topic))
	}
	for _, r := range u.HiddenAgain {
		err = errors.Join(err, line(w, "Retention will hide %s again.", span(r.Partition, r.From, r.To)))
	}
	for _, s := range u.Skipped {
		err = errors.Join(err, line(w, "Group %s is past %s; `firn group seek` moves it back.", s.Group,
			span(s.Partition, s.From, s.To)))
	}
	for _, gap := range u.TableGaps {
		err = errors.Join(err, line(w, "Table %s lacks %s; a new table in firn.export.table gets them.", gap.Table,
			span(gap.Partition, gap.From, gap.To)))
	}
	if u.TableUnknown {
		err = errors.Join(err, line(w, "The topic's table may lack these records; a new table gets them."))
	}
	if u.GroupsUnknown {
		err = errors.Join(err, line(w, "A group coordinator did not respond; more groups may be past these records."))
	}
	return err
}

func (d *dropped) WriteText(w io.Writer) (err error) {
	for i := range d.Topics {
		topic := &d.Topics[i]
		err = errors.Join(err, line(w, "Dropped the deleted topic %s (%s).", topic.Topic, size(topic.Bytes)))
	}
	for _, r := range d.Records {
		err = errors.Join(err, line(w, "Dropped %s of %s (%s).", span(r.Partition, r.From, r.To), r.Topic, size(r.Bytes)))
	}
	return err
}

func line(w io.Writer, format string, args ...any) error {
	_, err := fmt.Fprintln(w, cli.Printable(fmt.Sprintf(format, args...)))
	return err
}

func span(partition int32, from, to int64) string {
	return fmt.Sprintf("offsets %d to %d in partition %d", from, to-1, partition)
}

func size(bytes int64) string {
	if bytes < 0 {
		return "unknown"
	}
	return human.Bytes(bytes)
}

func left(ms int64, held bool) string {
	switch {
	case held:
		return "under hold"
	case ms < 0:
		return "no limit"
	}
	return (time.Duration(ms) * time.Millisecond).Truncate(time.Second).String()
}
