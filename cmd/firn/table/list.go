package table

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
)

const listHelp = "List the managed tables, which are those of topics with firn.export.table. A table has every\n" +
	"record that was committed before COMPLETE-THROUGH, apart from accepted misfits. LAG is the time since its\n" +
	"export last had read all committed records. `firn topic describe` shows more about one."

// managedTables is the result of `table list` and `topic tables`.
type managedTables struct {
	Tables []managedTable `json:"tables"`
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [TABLE…]", Short: "List the Iceberg tables that the cluster maintains", Long: listHelp,
	}
	brokers, server := cli.AddBrokerFlag(cmd), cli.AddHTTPFlag(cmd)
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, names []string) (*managedTables, error) {
		if len(names) == 0 {
			return listOfTopics(client, server, nil)
		}
		return listNamed(client, server, names)
	})
}

// TopicCommand is `firn topic tables`, which is `firn table list` with topics as its arguments.
func TopicCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "tables [TOPIC…]", Short: "List the Iceberg tables of topics", Long: listHelp}
	brokers, server := cli.AddBrokerFlag(cmd), cli.AddHTTPFlag(cmd)
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, topics []string) (*managedTables, error) {
		return listOfTopics(client, server, topics)
	})
}

func listOfTopics(client *cli.Session, server *cli.HTTPFlag, topics []string) (*managedTables, error) {
	f, err := find(client, topics)
	if err != nil {
		return nil, err
	}
	return describe(client, server, f.tables), cli.Failures("topic", f.topics, f.failed)
}

func listNamed(client *cli.Session, server *cli.HTTPFlag, names []string) (*managedTables, error) {
	f, err := find(client, nil)
	if err != nil {
		return nil, err
	}
	var tables []managedTable
	var failed []error
	for _, name := range names {
		if table, err := f.named(name); err != nil {
			failed = append(failed, err)
		} else {
			tables = append(tables, table)
		}
	}
	if len(tables) == 0 {
		return nil, cli.Failures("table", len(names), failed)
	}
	return describe(client, server, tables), cli.Failures("table", len(names), failed)
}

func describe(client *cli.Session, server *cli.HTTPFlag, tables []managedTable) *managedTables {
	list := &managedTables{Tables: []managedTable{}}
	for i := range tables {
		t := &tables[i]
		status, _ := topic.TableStatus(client, server, t.Topic, t.Table) // its reason has the error
		list.Tables = append(list.Tables, managedTable{t.Topic, *status})
	}
	return list
}

// WriteText prints a line for each table, and then their reasons.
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
		rows = append(rows, []string{t.Topic, t.Table, t.State, lag, cli.OrDash(t.CompleteThrough), cli.OrDash(t.Location)})
		if t.Reason != "" {
			fmt.Fprintln(&notes, cli.Printable("note: "+t.Table+": "+t.Reason))
		}
	}
	if err := cli.Table(w, []string{"TOPIC", "TABLE", "STATE", "LAG", "COMPLETE-THROUGH", "LOCATION"}, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w, notes.String())
	return err
}
