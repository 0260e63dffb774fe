package topic

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/settings"
)

// managedTables is the result of `topic tables`.
type managedTables struct {
	Tables []managedTable `json:"tables"`
}

type managedTable struct {
	Topic string `json:"topic"`
	view.TopicTable
}

func tablesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tables [TOPIC…]",
		Short: "List the Iceberg tables that the cluster maintains",
		Long: "List the managed tables, which are those of topics with firn.export.table. LAG is the time since a\n" +
			"table last had all committed records. `firn topic describe` shows more about one.",
	}
	brokers, server := cli.AddBrokerFlag(cmd), cli.AddHTTPFlag(cmd)
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, names []string) (*managedTables, error) {
		return listTables(client, server, names)
	})
}

func listTables(client *cli.Session, server *cli.HTTPFlag, names []string) (*managedTables, error) {
	topics, err := describeSettings(client, client, names, []string{settings.ExportTable})
	if err != nil {
		return nil, fmt.Errorf("describe the settings of topics: %w", err)
	}
	list := &managedTables{Tables: []managedTable{}}
	var failed []error
	for _, resource := range topics {
		topic := topicDescription{Topic: resource.ResourceName}
		if err := cli.ResponseError(resource.ErrorCode, resource.ErrorMessage); err != nil {
			failed = append(failed, fmt.Errorf("settings of topic %s: %w", topic.Topic, err))
		}
		for _, config := range resource.Configs {
			topic.Configs = append(topic.Configs, configDescription{Name: config.Name, Value: config.Value})
		}
		if table := describeTable(client, server, &topic); table != nil {
			list.Tables = append(list.Tables, managedTable{Topic: topic.Topic, TopicTable: *table})
		}
	}
	slices.SortFunc(list.Tables, func(a, b managedTable) int { return strings.Compare(a.Topic, b.Topic) })
	return list, cli.Failures("topic", len(topics), failed)
}

func (m *managedTables) WriteText(w io.Writer) error {
	if len(m.Tables) == 0 {
		_, err := fmt.Fprintln(w, "no managed tables; to add one, set firn.export.table=NAMESPACE.TABLE on a topic")
		return err
	}
	var rows [][]string
	var notes strings.Builder
	for i := range m.Tables {
		t, lag := &m.Tables[i], "-"
		if t.LagMs >= 0 {
			lag = (time.Duration(t.LagMs) * time.Millisecond).Round(time.Second).String()
		}
		rows = append(rows, []string{t.Topic, t.Table, t.State, lag, cli.OrDash(t.Location)})
		if t.Reason != "" {
			fmt.Fprintln(&notes, cli.Printable("note: "+t.Table+": "+t.Reason))
		}
	}
	if err := cli.Table(w, []string{"TOPIC", "TABLE", "STATE", "LAG", "LOCATION"}, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w, notes.String())
	return err
}
