package group

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
)

// groupSettings are the settings that a group overrides.
type groupSettings struct {
	Group    string            `json:"group"`
	Settings map[string]string `json:"settings"`
}

func (g *groupSettings) WriteText(w io.Writer) error {
	var rows [][]string
	for _, name := range cli.SortedKeys(g.Settings) {
		rows = append(rows, []string{name, g.Settings[name]})
	}
	return cli.Table(w, []string{"SETTING", "VALUE"}, rows)
}

func configCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "config GROUP",
		Short:   "Show or change a group's own settings",
		Long:    "Show the settings that a group overrides, after applying any changes. The group need not exist yet.",
		Example: "  firn group config workers -c share.auto.offset.reset=earliest",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	sets := cmd.Flags().StringArrayP("config", "c", nil, "set KEY=VALUE (repeatable)")
	deletes := cmd.Flags().StringArray("delete", nil, "reset KEY to the broker's value (repeatable)")
	cmd.ValidArgsFunction = completeGroups(brokers, 1, nil)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*groupSettings, error) {
		changes, err := topic.ParseChanges(*sets, *deletes)
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		settings := &groupSettings{Group: args[0], Settings: map[string]string{}}
		if err := settings.read(client); err != nil {
			return nil, fmt.Errorf("describe the settings of group %s: %w", args[0], err)
		}
		if err := settings.alter(client, changes); err != nil {
			return nil, fmt.Errorf("alter the settings of group %s: %w", args[0], err)
		}
		return settings, nil
	})
}

func (g *groupSettings) read(client *cli.Session) error {
	configs, err := client.DescribeConfigs(kmsg.ConfigResourceTypeGroupConfig, g.Group)
	for _, setting := range configs {
		if setting.Source == kmsg.ConfigSourceGroupConfig && setting.Value != nil {
			g.Settings[setting.Name] = *setting.Value
		}
	}
	return err
}

// alter applies setting changes to the cluster, and updates g itself. It does not read them back, because the
// responding broker may not have applied them yet.
func (g *groupSettings) alter(client *cli.Session, changes map[string]*string) error {
	if len(changes) == 0 {
		return nil
	}
	for name, value := range changes {
		delete(g.Settings, name)
		if value != nil {
			g.Settings[name] = *value
		}
	}
	return client.AlterConfigs(kmsg.ConfigResourceTypeGroupConfig, g.Group, changes, false)
}
