package erase

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// shownUndecodable limits the records of a topic that the text of a dry run lists.
const shownUndecodable = 10

// order is the erasure of one topic, or only the erasures of several.
type order struct {
	view.Erasure
	Erasures []view.Erasure `json:"erasures,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (o *order) MarshalJSON() ([]byte, error) {
	if o.Erasures == nil {
		return json.Marshal(o.Erasure)
	}
	return json.Marshal(view.Erasures{Erasures: o.Erasures})
}

func (o *order) each() (all []*erasure) {
	if o.Erasures == nil {
		return []*erasure{(*erasure)(&o.Erasure)}
	}
	for i := range o.Erasures {
		all = append(all, (*erasure)(&o.Erasures[i]))
	}
	return all
}

// WriteText prints the progress or the receipt of one erasure, or a summary of several.
func (o *order) WriteText(w io.Writer) error {
	all := o.each()
	if o.Erasures == nil {
		return all[0].WriteText(w)
	}
	first := all[0]
	fmt.Fprintf(w, "Ordered    %s by %s, for %s\nSalt       %s %s\n\n", timeText(first.OrderedAt), first.Principal,
		entriesText(first.Entries, first.ByOffset, first.Terms), first.Salt, saltAdvice)
	var rows [][]string
	var notes, unreached topicLists
	for _, e := range all {
		tableRows := "-"
		notes.add(e.Topic, e.Notes)
		if e.Receipt != nil {
			unreached.add(e.Topic, e.Receipt.Unreached)
			if e.Receipt.Table != "" {
				tableRows = cli.Decimal(e.Receipt.TableRows)
			}
		}
		rows = append(rows, []string{e.ID, e.Topic, cli.Decimal(e.Records), tableRows, e.stateText()})
	}
	if err := cli.Table(w, []string{"ID", "TOPIC", "RECORDS", "TABLE ROWS", "STATE"}, rows); err != nil {
		return err
	}
	writeList(w, unreachedTitle, unreached.merged(len(all)))
	writeList(w, "Notes", notes.merged(len(all)))
	if slices.ContainsFunc(all, (*erasure).Busy) {
		fmt.Fprintln(w, "\nFollow each with `firn erase status ID --wait`.")
	} else {
		fmt.Fprintln(w, "\n`firn erase status ID` prints each receipt.")
	}
	return nil
}

// topicLists joins the lists of several topics.
type topicLists struct {
	items  []string
	topics map[string][]string // by item
}

func (l *topicLists) add(topic string, items []string) {
	if l.topics == nil {
		l.topics = map[string][]string{}
	}
	for _, item := range items {
		if l.topics[item] == nil {
			l.items = append(l.items, item)
		}
		l.topics[item] = append(l.topics[item], topic)
	}
}

// merged returns each item once. Those that do not concern all topics come first, with the names of theirs.
func (l *topicLists) merged(topics int) []string {
	own, shared := []string{}, []string{}
	for _, item := range l.items {
		if names := l.topics[item]; len(names) < topics {
			own = append(own, strings.Join(names, ", ")+": "+item)
		} else {
			shared = append(shared, item)
		}
	}
	return append(own, shared...)
}

// estimate is the dry run of one topic, or the sum of several.
type estimate struct {
	view.ErasureEstimate
	Estimates []view.ErasureEstimate `json:"estimates,omitempty"`
}

func sumOf(all view.ErasureEstimates) *estimate {
	sum := &estimate{Estimates: all.Estimates}
	var notes topicLists
	var topics []string
	sum.Unmatched, sum.Obstacles = all.Unmatched, []string{}
	for _, e := range all.Estimates {
		topics, sum.Entries, sum.Terms = append(topics, e.Topic), e.Entries, e.Terms
		sum.Records, sum.Objects, sum.Bytes = sum.Records+e.Records, sum.Objects+e.Objects, sum.Bytes+e.Bytes
		sum.Undecodable += e.Undecodable
		if sum.Refusal == "" && e.Refusal != "" {
			sum.Refusal = e.Topic + ": " + e.Refusal
		}
		notes.add(e.Topic, e.Notes)
		for _, obstacle := range e.Obstacles {
			sum.Obstacles = append(sum.Obstacles, e.Topic+": "+obstacle)
		}
	}
	sum.Topic, sum.Notes = strings.Join(topics, ","), notes.merged(len(topics))
	return sum
}

// WriteText prints what the erasure would remove, with any notes and obstacles.
func (e *estimate) WriteText(w io.Writer) error {
	each, from := e.Estimates, human.Count(len(e.Estimates), "topic")
	if each == nil {
		each, from = []view.ErasureEstimate{e.ErasureEstimate}, "topic "+e.Topic
	}
	fmt.Fprintf(w, "Would erase %s from %s, and rewrite %s (%s). Nothing was changed.\n",
		human.Count(int(e.Records), "record"), from, human.Count(int(e.Objects), "object"), human.Bytes(e.Bytes))
	fmt.Fprintf(w, "Without a record: %d of %s.\n", e.Unmatched, entriesText(e.Entries, e.ByOffset, e.Terms))
	var rows [][]string
	var undecodable []string
	for _, one := range each {
		rows = append(rows, []string{one.Topic, cli.Decimal(one.Records), cli.Decimal(one.Objects)})
		shown := one.UndecodableRecords[:min(len(one.UndecodableRecords), shownUndecodable)]
		for _, r := range shown {
			undecodable = append(undecodable, cli.Printable(fmt.Sprintf("%s %d:%d: %s", one.Topic, r.Partition, r.Offset,
				r.Reason)))
		}
		if more := one.Undecodable - int64(len(shown)); more > 0 {
			undecodable = append(undecodable, fmt.Sprintf("%d more in %s; -f json lists up to 1,000", more, one.Topic))
		}
	}
	if len(rows) > 1 {
		fmt.Fprintln(w)
		if err := cli.Table(w, []string{"TOPIC", "RECORDS", "OBJECTS"}, rows); err != nil {
			return err
		}
	}
	writeList(w, "Records that cannot be decoded or matched with certainty", undecodable)
	writeList(w, "Notes", e.Notes)
	writeList(w, "Obstacles", e.Obstacles)
	return nil
}
