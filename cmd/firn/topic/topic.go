package topic

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/settings"
)

// Command is `firn topic`. more are its subcommands from other packages.
func Command(more ...*cobra.Command) *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "topic", Short: "Manage topics"}, append([]*cobra.Command{
		createCommand(),
		listCommand(),
		describeCommand(),
		alterCommand(),
		deleteCommand(),
		compactCommand(),
		trimCommand(),
	}, more...)...)
}

// ParseConfigs parses KEY=VALUE settings, and converts values with units, such as 7d, to plain numbers. A value may
// contain commas and equals signs.
func ParseConfigs(texts []string) (map[string]string, error) {
	configs := make(map[string]string, len(texts))
	for _, setting := range texts {
		key, value, ok := strings.Cut(setting, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			return nil, fmt.Errorf("setting %q is not KEY=VALUE", setting)
		}
		if _, twice := configs[key]; twice {
			return nil, fmt.Errorf("setting %s is given twice", key)
		}
		var err error
		if configs[key], err = settings.Typed(key, value); err != nil {
			return nil, err
		}
	}
	return configs, nil
}

// topicOutcomes is the result of `topic alter`.
type topicOutcomes struct {
	Topics []topicOutcome `json:"topics"`
}

func (o *topicOutcomes) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(o.Topics))
	for _, topic := range o.Topics {
		rows = append(rows, topic.row())
	}
	return cli.Table(w, []string{"TOPIC", "STATUS"}, rows)
}

// topicOutcome is a command's result for one topic.
type topicOutcome struct {
	Topic  string `json:"topic"`
	Status string `json:"status"`
	Error  string `json:"error,omitempty"`
}

func (o topicOutcome) row() []string {
	if o.Error != "" {
		return []string{o.Topic, "failed: " + o.Error}
	}
	return []string{o.Topic, o.Status}
}
