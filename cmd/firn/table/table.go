package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/settings"
)

// Command is `firn table`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "table", Short: "List managed Iceberg tables, and wait for them"},
		listCommand(), waitCommand())
}

// managedTable is a table with its topic.
type managedTable struct {
	Topic string `json:"topic"`
	view.TopicTable
}

// found is the result of a search for tables, which have only their names.
type found struct {
	tables []managedTable // sorted by topic
	topics int            // the number of topics that were searched
	failed []error        // for each topic whose settings could not be read
}

// find searches some topics for tables, or all topics if there are none.
func find(client *cli.Session, topics []string) (found, error) {
	described, err := topic.DescribeSettings(client, client, topics, []string{settings.ExportTable})
	if err != nil {
		return found{}, fmt.Errorf("describe the settings of topics: %w", err)
	}
	f := found{topics: len(described)}
	for _, resource := range described {
		if err := cli.ResponseError(resource.ErrorCode, resource.ErrorMessage); err != nil {
			f.failed = append(f.failed, fmt.Errorf("settings of topic %s: %w", resource.ResourceName, err))
		}
		for _, config := range resource.Configs {
			if config.Name == settings.ExportTable && config.Value != nil && *config.Value != "" {
				f.tables = append(f.tables, managedTable{resource.ResourceName, view.TopicTable{Table: *config.Value}})
			}
		}
	}
	slices.SortFunc(f.tables, func(a, b managedTable) int { return strings.Compare(a.Topic, b.Topic) })
	return f, nil
}

// named returns the table with a name.
func (f found) named(name string) (managedTable, error) {
	if at := slices.IndexFunc(f.tables, func(t managedTable) bool { return t.Table == name }); at >= 0 {
		return f.tables[at], nil
	}
	if len(f.failed) > 0 {
		return managedTable{}, fmt.Errorf("table %s was not found, but may belong to a topic that could not be described: %w",
			name, f.failed[0])
	}
	return managedTable{}, fmt.Errorf("there is no managed table %s: `firn table list` shows their names", name)
}
