package broker

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tagged"
)

// brokerSettings is the result of `broker config`: the current settings, or the changed ones.
type brokerSettings struct {
	Settings []brokerSetting `json:"settings"`
}

type brokerSetting struct {
	Name string `json:"name"`
	// Null if the setting is sensitive, unset or deleted, or if a changed setting is unknown to firn.
	Value  *string `json:"value"`
	Source string  `json:"source"`
	Status string  `json:"status,omitempty"` // the outcome of a change, such as "set" or "deleted"; empty in a listing
	// Where the value comes from, if the cluster keeps it although the brokers' settings would remove more records.
	KeptFrom string `json:"kept_from,omitempty"`
}

func configCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config [ID]",
		Short: "Show or change dynamic broker settings",
		Long: "Show or change the dynamic settings of all brokers or, with an ID, the settings of one broker.\n" +
			"Changes apply without a restart, and survive one. A broker's own dynamic value takes precedence\n" +
			"over the cluster's, and both over its configuration file.\n\n" +
			"A default that removes records is kept if its line disappears from the files, and after a restore.\n" +
			"The list says where such a value comes from. Setting or deleting it for all brokers ends that.\n\n" +
			"If a change shortens the retention of topics, the command says on stderr how many records they lose.\n" +
			"Use --dry-run to see that first.\n\n" + cli.UnitsHelp,
		Example: "  firn broker config -c log.retention.ms=30d\n" +
			"  firn broker config 1 --delete log.cleaner.threads\n  firn broker config 1 --all",
		Args: cli.Takes(cobra.MaximumNArgs(1)),
	}
	brokers, server := cli.AddBrokerFlag(cmd), cli.AddHTTPFlag(cmd)
	sets := cmd.Flags().StringArrayP("config", "c", nil, "set KEY=VALUE (repeatable)")
	deletes := cmd.Flags().StringArray("delete", nil, "remove the dynamic value of KEY (repeatable)")
	all := cmd.Flags().BoolP("all", "a", false, "with an ID: also show settings at their default value")
	dryRun := cmd.Flags().Bool("dry-run", false, "validate the request without changing anything")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*brokerSettings, error) {
		values, err := topic.ParseChanges(*sets, *deletes)
		if *all && (len(args) == 0 || len(values) > 0) {
			err = errors.New("--all shows all settings of one broker: give its ID, and no changes")
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, id, err := connectFor(cmd, brokers, args)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		change, name := topic.Change{Values: values, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig, DryRun: *dryRun}, ""
		if id >= 0 {
			change.Source, change.Broker, name = kmsg.ConfigSourceDynamicBrokerConfig, id, fmt.Sprint(id)
		}
		if len(values) == 0 {
			return describeSettings(client, name, *all)
		}
		for _, key := range *deletes { // warn about typos, because brokers silently accept the deletion of an unknown setting
			if _, known := settings.LookupBroker(key); !known {
				fmt.Fprintf(cmd.ErrOrStderr(), "firn: warning: firn has no broker setting %s\n", cli.Printable(key))
			}
		}
		warnings := change.Warnings(client, server, nil)
		warnings[""] = append(warnings[""], withoutEffect(values)...)
		if id >= 0 {
			warnings[""] = append(warnings[""], needsAllBrokers(client, values)...)
		}
		err = client.AlterConfigs(kmsg.ConfigResourceTypeBroker, name, values, *dryRun)
		// Warn unless the change was definitely rejected: after a timeout it may still take effect.
		if !errors.Is(err, kerr.InvalidConfig) && cli.ExitStatus(err) != cli.ExitDenied {
			warnings.Print(cmd.ErrOrStderr())
		}
		if err != nil {
			return nil, fmt.Errorf("alter broker settings: %w", err)
		}
		return changedSettings(change), nil
	})
}

// withoutEffect returns a warning for each setting in values that firn accepts but ignores.
func withoutEffect(values map[string]*string) (warnings []string) {
	for _, name := range cli.SortedKeys(values) {
		if setting, known := settings.LookupBroker(name); known && values[name] != nil && setting.Effect != settings.Acts {
			warnings = append(warnings, name+" has no effect in firn")
		}
	}
	return warnings
}

// needsAllBrokers returns a warning for each default that removes records in the values for one of several brokers.
func needsAllBrokers(client *cli.Session, values map[string]*string) (warnings []string) {
	for _, name := range settings.Removing() {
		if setting := settings.DefaultOf(name); values[setting] != nil {
			warnings = append(warnings, setting+" gets shorter only once every broker has a shorter value: "+
				"leave out the ID to set it for all")
		}
	}
	if len(warnings) == 0 {
		return nil
	}
	if running, err := client.Admin.ListBrokers(client.Ctx); err == nil && len(running) == 1 {
		return nil
	}
	return warnings
}

// connectFor connects to the cluster, and returns the broker id in args after checking that the broker is running. The
// id is -1 if args is empty.
func connectFor(cmd *cobra.Command, brokers *cli.BrokerFlag, args []string) (*cli.Session, int32, error) {
	ids, err := parseIDs(cmd, args)
	if err != nil {
		return nil, -1, err
	}
	client, err := brokers.Connect(cmd.Context())
	if err != nil || len(ids) == 0 {
		return client, -1, err
	}
	running, err := client.Admin.ListBrokers(client.Ctx)
	if err == nil && !slices.Contains(running.NodeIDs(), int32(ids[0])) {
		err = fmt.Errorf("broker %d is not running: see `firn broker list`", ids[0])
	}
	if err != nil {
		client.Close()
		return nil, -1, err
	}
	return client, int32(ids[0]), nil
}

func describeSettings(client *cli.Session, broker string, all bool) (*brokerSettings, error) {
	configs, err := client.DescribeConfigs(kmsg.ConfigResourceTypeBroker, broker)
	if err != nil {
		return nil, fmt.Errorf("describe broker settings: %w", err)
	}
	found := &brokerSettings{Settings: []brokerSetting{}}
	for i := range configs {
		if c := &configs[i]; all || c.Source != kmsg.ConfigSourceDefaultConfig {
			found.Settings = append(found.Settings, brokerSetting{
				Name: c.Name, Value: c.Value, Source: c.Source.String(), KeptFrom: tagged.KeptFrom(c),
			})
		}
	}
	slices.SortFunc(found.Settings, func(a, b brokerSetting) int { return strings.Compare(a.Name, b.Name) })
	return found, nil
}

// changedSettings builds the output for a change from the requested values. It does not read them back, because the
// responding broker may not have applied them yet.
func changedSettings(change topic.Change) *brokerSettings {
	changed := &brokerSettings{}
	for _, name := range cli.SortedKeys(change.Values) {
		setting := brokerSetting{Name: name, Value: change.Values[name], Source: change.Source.String(), Status: "set"}
		if setting.Value == nil {
			setting.Status = "deleted"
		}
		if change.DryRun {
			setting.Status = "would be " + setting.Status
		}
		if known, found := settings.LookupBroker(name); !found || known.Sensitive {
			setting.Value = nil
		}
		changed.Settings = append(changed.Settings, setting)
	}
	return changed
}

func (b *brokerSettings) WriteText(w io.Writer) error {
	if len(b.Settings) == 0 {
		_, err := fmt.Fprintln(w, "nothing is set for all brokers; `firn broker config ID` shows the settings of one")
		return err
	}
	header := []string{"SETTING", "VALUE", "SOURCE", "STATUS"}
	if b.Settings[0].Status == "" {
		header = header[:3]
	}
	var rows [][]string
	for _, setting := range b.Settings {
		value := "-"
		if setting.Value != nil {
			value = *setting.Value
		}
		source := topic.SourceName(setting.Source)
		if setting.KeptFrom != "" {
			source = "kept from " + cli.Printable(setting.KeptFrom)
		}
		rows = append(rows, []string{setting.Name, value, source, setting.Status}[:len(header)])
	}
	return cli.Table(w, header, rows)
}
