package topic

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
)

// describeTable returns the state of the Iceberg table that a topic is exported to, or nil if firn.export.table is not
// set.
func describeTable(client *cli.Session, server *cli.HTTPFlag, topic *topicDescription) *view.TopicTable {
	for _, config := range topic.Configs {
		if config.Name != settings.ExportTable || config.Value == nil || *config.Value == "" {
			continue
		}
		table, _ := TableStatus(client, server, topic.Topic, *config.Value) // its reason has the error
		return table
	}
	return nil
}

// TableStatus asks the HTTP API for the status of a topic's table, which has the given name. If that fails, it also
// returns a status, with the state "unknown" and the error as its reason.
func TableStatus(client *cli.Session, server *cli.HTTPFlag, topic, name string) (*view.TopicTable, error) {
	table := &view.TopicTable{Table: name, Broker: -1, State: "unknown", LagMs: -1}
	err := server.Find(client)
	if err == nil {
		ctx, cancel := context.WithTimeout(client.Ctx, rpc.DefaultTimeout+optionalTimeout)
		defer cancel()
		err = server.Get(ctx, view.PathTopics+"/"+url.PathEscape(topic)+"/table", table)
	}
	if err != nil {
		table.Reason = cli.ErrorLine(client.Ctx, err)
	}
	return table, err
}

func writeTable(w io.Writer, t *view.TopicTable) {
	if t == nil {
		return
	}
	fmt.Fprintf(w, "table %s: %s", t.Table, t.State)
	if t.LagMs >= 0 {
		fmt.Fprintf(w, ", lag %v; broker %d has written %s", (time.Duration(t.LagMs) * time.Millisecond).Round(time.Second),
			t.Broker, human.Count(int(t.Rows), "row"))
	}
	if t.DeadLetters > 0 {
		fmt.Fprintf(w, " and %s", human.Count(int(t.DeadLetters), "dead letter"))
	}
	if t.Missed > 0 {
		fmt.Fprintf(w, ", and missed %s", human.Count(int(t.Missed), "deleted offset"))
	}
	fmt.Fprintln(w)
	if t.Location != "" {
		fmt.Fprintf(w, "  location: %s\n", cli.Printable(t.Location))
	}
	if t.CompleteThrough != "" {
		fmt.Fprintf(w, "  complete through: %s\n", cli.Printable(t.CompleteThrough))
	}
	if t.Reason != "" {
		fmt.Fprintf(w, "  reason: %s\n", cli.Printable(t.Reason))
	}
	if t.Notice != "" {
		fmt.Fprintf(w, "  notice: %s\n", cli.Printable(t.Notice))
	}
	if t.Misfits > 0 {
		fmt.Fprintf(w, "  misfits: %d\n", t.Misfits)
	}
	for _, line := range t.Advice {
		fmt.Fprintf(w, "    %s\n", cli.Printable(line))
	}
}
