package erase

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/term"
)

type (
	erasure  view.Erasure
	erasures view.Erasures
)

const (
	saltAdvice     = "(shown only once: it links your file to the receipt)"
	unreachedTitle = "firn cannot erase copies in"
)

func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

func entriesText(count int64, byOffset bool, terms []string) string {
	if terms != nil {
		return human.Count(int(count), "value") + " of " + cli.Printable(term.Describe(terms))
	}
	if byOffset {
		return human.Count(int(count), "offset")
	}
	return human.Count(int(count), "key")
}

func writeList(w io.Writer, title string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(w, "\n%s:\n  - %s\n", title, strings.Join(items, "\n  - "))
	}
}

// Busy reports whether the erasure is still running.
func (e *erasure) Busy() bool { return e.State != view.ErasureDone }

func (e *erasure) stateText() string {
	text := e.State
	if e.Percent < 100 {
		text += fmt.Sprintf(" %d%%", e.Percent)
	}
	if e.Blocked {
		text += " (blocked)"
	}
	return strings.Join(append([]string{text}, e.Waiting...), "; ")
}

// Progress returns the progress line that --wait prints.
func (e *erasure) Progress() string { return cli.Printable("erasure " + e.ID + ": " + e.stateText()) }

// WriteText prints the progress or the receipt.
func (e *erasure) WriteText(w io.Writer) error {
	line := func(name, format string, args ...any) {
		fmt.Fprintf(w, "%-10s %s\n", name, fmt.Sprintf(format, args...))
	}
	line("Erasure", "%s", e.ID)
	line("Topic", "%s", e.Topic)
	line("State", "%s", e.stateText())
	line("Ordered", "%s by %s, for %s", timeText(e.OrderedAt), e.Principal, entriesText(e.Entries, e.ByOffset, e.Terms))
	line("Removed", "%s from %s", human.Count(int(e.Records), "record"), human.Count(int(e.Objects), "object"))
	if e.Salt != "" {
		line("Salt", "%s %s", e.Salt, saltAdvice)
	}
	if r := e.Receipt; r != nil {
		if r.Table != "" {
			line("Table", "%s removed from %s", human.Count(int(r.TableRows), "row"), r.Table)
		}
		for _, confirmed := range r.Brokers {
			line("Confirmed", "%s by broker %d", timeText(confirmed.At), confirmed.Broker)
		}
		line("Finished", "%s", timeText(r.FinishedAt))
		line("Digest", "%s", r.InputDigest)
		line("Receipt", "%s in the bucket", r.Object)
		writeList(w, unreachedTitle, r.Unreached)
	}
	writeList(w, "Notes", e.Notes)
	if e.Busy() {
		fmt.Fprintf(w, "\nFollow it with `firn erase status %s --wait`.\n", e.ID)
	}
	return nil
}

// WriteText prints the erasures as a table.
func (l *erasures) WriteText(w io.Writer) error {
	if len(l.Erasures) == 0 {
		fmt.Fprintln(w, "There are no erasures.")
		return nil
	}
	var rows [][]string
	for _, e := range l.Erasures {
		state := (*erasure)(&e).stateText()
		rows = append(rows, []string{e.ID, e.Topic, timeText(e.OrderedAt), cli.Decimal(e.Records), state})
	}
	return cli.Table(w, []string{"ID", "TOPIC", "ORDERED", "RECORDS", "STATE"}, rows)
}
