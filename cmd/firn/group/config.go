package group

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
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

type settingChange = kmsg.IncrementalAlterConfigsRequestResourceConfig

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
		var changes []settingChange
		for _, text := range *sets {
			name, value, found := strings.Cut(text, "=")
			if !found {
				return nil, cli.UsageError(cmd, fmt.Errorf("%q is not a setting: use KEY=VALUE", text))
			}
			changes = append(changes, settingChange{Op: kmsg.IncrementalAlterConfigOpSet, Name: name, Value: &value})
		}
		for _, name := range *deletes {
			changes = append(changes, settingChange{Op: kmsg.IncrementalAlterConfigOpDelete, Name: name})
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
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Group},
	}}
	response, err := request.RequestWith(client.Ctx, client)
	if err != nil {
		return err
	}
	for _, resource := range response.Resources {
		for _, setting := range resource.Configs {
			if setting.Source == kmsg.ConfigSourceGroupConfig && setting.Value != nil {
				g.Settings[setting.Name] = *setting.Value
			}
		}
		err = resourceError(resource.ErrorCode, resource.ErrorMessage)
	}
	return err
}

// alter applies changes to the cluster and to g. Reading them back could reach a broker that has not seen them yet.
func (g *groupSettings) alter(client *cli.Session, changes []settingChange) error {
	if len(changes) == 0 {
		return nil
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Group, Configs: changes},
	}}
	response, err := request.RequestWith(client.Ctx, client)
	if err != nil {
		return err
	}
	if len(response.Resources) != 1 {
		return cli.ErrNoAnswer
	}
	for _, change := range changes {
		if delete(g.Settings, change.Name); change.Value != nil {
			g.Settings[change.Name] = *change.Value
		}
	}
	return resourceError(response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
}

func resourceError(code int16, message *string) error {
	if code == 0 || message == nil {
		return kerr.ErrorForCode(code)
	}
	return cli.KafkaError(kerr.ErrorForCode(code), *message)
}
