package link

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// maxShown limits the items of a list in text output, so that it fits on one screen. It does not apply to JSON output.
const maxShown = 20

// line prints one line. It escapes control characters, because names and errors come from the source cluster.
func line(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, cli.Printable(fmt.Sprintf(format, args...)))
}

func writeSome[T any](w io.Writer, items []T, text func(T) string) {
	for _, item := range items[:min(len(items), maxShown)] {
		line(w, "%s", text(item))
	}
	if len(items) > maxShown {
		line(w, "… and %d more: see -f json", len(items)-maxShown)
	}
}

func listed(names []string, total int) string {
	names = names[:min(len(names), maxShown)]
	text := strings.Join(names, ", ")
	if len(names) > 0 && total > len(names) {
		text += fmt.Sprintf(" and %d more", total-len(names))
	}
	return text
}

func records(n int64) string { return human.Count(int(n), "record") }

func offsets(start, end int64) string {
	if end == start+1 {
		return fmt.Sprintf("offset %d", start)
	}
	return fmt.Sprintf("offsets %d to %d", start, end-1)
}

func seconds(n int64) string {
	if n < 0 {
		return "-"
	}
	return (time.Duration(n) * time.Second).String()
}

func ago(ms int64) string {
	if ms <= 0 {
		return "unknown"
	}
	return max(time.Since(time.UnixMilli(ms)), 0).Round(time.Second).String() + " ago"
}

func transaction(t view.LinkTransaction) string {
	text := fmt.Sprintf("producer %d in %s-%d from offset %d", t.ProducerID, t.Topic, t.Partition, t.Offset)
	if t.WrittenAt > 0 {
		text += ", last record " + ago(t.WrittenAt)
	}
	return text
}
