package node

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/settings"
)

// nodeFlags are the flags that supply a node's settings.
type nodeFlags struct {
	file     string
	set      []string
	dataDir  string
	addScram []string // only for `firn serve`
}

func addNodeFlags(cmd *cobra.Command) *nodeFlags {
	flags := &nodeFlags{}
	cmd.Flags().StringVarP(&flags.file, "config", "c", "", "properties `FILE` with Kafka and firn settings")
	cmd.Flags().StringArrayVar(&flags.set, "set", nil, "set one setting, `KEY=VALUE` (repeatable)")
	cmd.Flags().StringVar(&flags.dataDir, "data-dir", "",
		"`DIR` for all of the node's data (default ./firn-data)")
	return flags
}

// takeFile accepts the properties file as an argument, as Kafka's start script does.
func (f *nodeFlags) takeFile(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if f.file != "" {
		return cli.UsageError(cmd, fmt.Errorf("both %s and --config %s name a properties file: use one", args[0], f.file))
	}
	if _, err := os.Stat(args[0]); err != nil {
		return cli.UsageError(cmd, fmt.Errorf("the argument must be a properties file: %w", err))
	}
	f.file = args[0]
	return nil
}

// load builds the node's configuration from the properties file, the environment and the flags.
func (f *nodeFlags) load() (firn.Config, error) {
	sources := firn.Sources{
		Environ: os.Environ(), Set: f.set, DataDir: f.dataDir, AddScram: f.addScram,
		MemoryBytes: findMemory().bytes(), Processors: runtime.GOMAXPROCS(0),
	}
	if f.file != "" {
		if err := sources.ReadFile(f.file); err != nil {
			return firn.Config{}, err
		}
	}
	return firn.LoadConfig(sources)
}

// configSetting is one setting as `firn config` shows it.
type configSetting struct {
	Name          string  `json:"name"`
	Value         *string `json:"value"`
	Origin        string  `json:"origin"`
	Effect        string  `json:"effect"`
	Type          string  `json:"type"`
	Default       *string `json:"default"`
	KafkaDefault  *string `json:"kafka_default"`
	Reason        string  `json:"reason"`
	Documentation string  `json:"documentation"`
}

// configNotice is a message that a node with this configuration would log at startup.
type configNotice struct {
	Warning bool   `json:"warning"`
	Text    string `json:"text"`
}

// configResult is the result of `firn config`.
type configResult struct {
	Settings []configSetting `json:"settings"`
	Notices  []configNotice  `json:"notices"`
	hidden   int             // number of settings omitted without --all
}

// ConfigCommand is `firn config`.
func ConfigCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show the settings that a node would start with, and their sources",
		Long: "Show the settings that `firn serve` would start with, given the same file, environment and flags:\n" +
			"each value, its origin and its effect. An invalid setting is an error, as it would be at startup.\n" +
			"Without --all, settings that are not set and have no effect are omitted.",
		Args: cli.Takes(cobra.NoArgs),
	}
	flags := addNodeFlags(cmd)
	all := cmd.Flags().Bool("all", false, "show every setting")
	return cli.PrintResult(cmd, func(*cobra.Command, []string) (*configResult, error) {
		cfg, err := flags.load()
		if err != nil {
			return nil, err
		}
		return describeConfig(cfg, *all), nil
	})
}

func describeConfig(cfg firn.Config, all bool) *configResult {
	shown := &configResult{Settings: []configSetting{}, Notices: []configNotice{}}
	for _, view := range cfg.Settings.All() {
		if view.Origin == firn.OriginDefault && view.Effect != settings.Acts && !all {
			shown.hidden++
			continue
		}
		setting := configSetting{
			Name: view.Name, Value: view.Value, Origin: view.Origin, Effect: view.Effect.String(), Type: view.Type.String(),
			KafkaDefault: view.KafkaDefault, Reason: view.Reason, Documentation: view.Doc,
		}
		if view.HasDefault {
			setting.Default = &view.Default
		}
		shown.Settings = append(shown.Settings, setting)
	}
	for _, notice := range cfg.Settings.Notices() {
		shown.Notices = append(shown.Notices, configNotice{notice.Warning, notice.Text})
	}
	return shown
}

func (r *configResult) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(r.Settings))
	for _, setting := range r.Settings {
		value := "-"
		if setting.Value != nil {
			value = *setting.Value
		}
		rows = append(rows, []string{setting.Name, value, setting.Origin, setting.Effect})
	}
	if err := cli.Table(w, []string{"SETTING", "VALUE", "ORIGIN", "EFFECT"}, rows); err != nil {
		return err
	}
	var b strings.Builder
	for _, notice := range r.Notices {
		kind := "note"
		if notice.Warning {
			kind = "warning"
		}
		fmt.Fprintf(&b, "\n%s: %s", kind, notice.Text)
	}
	if r.hidden > 0 {
		fmt.Fprintf(&b, "\n%d settings that are not set and have no effect are omitted; --all shows them", r.hidden)
	}
	_, err := fmt.Fprintln(w, b.String())
	return err
}
