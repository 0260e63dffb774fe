package consume

import (
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
)

func warn(w io.Writer, warning string) {
	if warning != "" {
		fmt.Fprintf(w, "firn: %s\n", cli.PrintableLines(warning))
	}
}

// warnOfCompaction warns about each compacted topic, if the request ends in the past.
func (c *Request) warnOfCompaction(w io.Writer, client *cli.Session, topics []string) {
	if reader.EndsInThePast(c.Offsets, c.filter.Window, time.Now()) {
		for _, topic := range topics {
			warn(w, reader.CompactionWarning(client, topic))
		}
	}
}
