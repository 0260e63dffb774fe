package cluster

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// featureLevel is the result of `cluster feature-level`.
type featureLevel struct {
	Level    int16         `json:"level"` // the feature level after the command
	Previous int16         `json:"previous"`
	Brokers  []brokerLevel `json:"brokers"`

	validated int16 // the feature level that a dry run has validated
}

type brokerLevel struct {
	Broker    int32  `json:"broker"`
	Supported int16  `json:"supported"` // the highest feature level that the broker supports; -1 if Error is set
	Error     string `json:"error,omitempty"`
}

func levelCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "feature-level",
		Short: "Show or raise the feature level",
		Long: "Show the feature level (firn.version), and the highest level that each running broker supports.\n\n" +
			"Raise it after you have upgraded all nodes. It can never be lowered, so releases that do not support\n" +
			"the new level can no longer run in the cluster.",
		Example: "  firn cluster feature-level\n  firn cluster feature-level --raise 13",
		Args:    cli.Takes(cobra.NoArgs),
	}
	brokers := cli.AddBrokerFlag(cmd)
	target := cmd.Flags().Int16("raise", 0, "raise the feature level to `LEVEL`")
	dryRun := cmd.Flags().Bool("dry-run", false, "validate the request without changing anything")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*featureLevel, error) {
		raise := cmd.Flags().Changed("raise")
		if *dryRun && !raise {
			return nil, cli.UsageError(cmd, errors.New("--dry-run requires --raise"))
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		found, err := describeLevel(client)
		if err != nil || !raise {
			return found, err
		}
		if *target < found.Level {
			return nil, fmt.Errorf("the feature level is %d, and cannot be lowered to %d", found.Level, *target)
		}
		if err := raiseLevel(client, *target, *dryRun); err != nil {
			return nil, fmt.Errorf("raise the feature level: %w", err)
		}
		if *dryRun {
			found.validated = *target
		} else {
			found.Level = *target
		}
		return found, nil
	})
}

func describeLevel(client *cli.Session) (*featureLevel, error) {
	brokers, err := client.Admin.ListBrokers(client.Ctx)
	if err != nil {
		return nil, fmt.Errorf("list brokers: %w", err)
	}
	found, failure := &featureLevel{Level: -1}, cli.ErrIncompleteResponse
	for _, id := range brokers.NodeIDs() {
		bounded := client.Within(cli.BrokerTimeout)
		level, supported, err := bounded.FeatureLevel(client.Broker(int(id)))
		bounded.Cancel(nil)
		if err != nil {
			found.Brokers, failure = append(found.Brokers, brokerLevel{Broker: id, Supported: -1, Error: err.Error()}), err
			continue
		}
		found.Level = max(found.Level, level) // take the highest, because a broker's metadata may lag
		found.Brokers = append(found.Brokers, brokerLevel{Broker: id, Supported: supported})
	}
	found.Previous = found.Level
	if found.Level < 0 {
		return nil, failure
	}
	return found, nil
}

func raiseLevel(client *cli.Session, level int16, dryRun bool) error {
	const upgrade = 1
	request := kmsg.NewPtrUpdateFeaturesRequest()
	request.ValidateOnly = dryRun
	request.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: cli.Feature, MaxVersionLevel: level, UpgradeType: upgrade},
	}
	response, err := request.RequestWith(client.Ctx, client)
	if err != nil {
		return err
	}
	return cli.ResponseError(response.ErrorCode, response.ErrorMessage) // firn reports no errors per feature
}

func (f *featureLevel) WriteText(w io.Writer) error {
	switch {
	case f.Level > f.Previous:
		fmt.Fprintf(w, "feature level %d, raised from %d\n\n", f.Level, f.Previous)
	case f.validated > f.Level:
		fmt.Fprintf(w, "feature level %d, would be raised to %d\n\n", f.Level, f.validated)
	default:
		fmt.Fprintf(w, "feature level %d\n\n", f.Level)
	}
	var rows [][]string
	for _, broker := range f.Brokers {
		rows = append(rows, []string{fmt.Sprint(broker.Broker), cli.StatusText(fmt.Sprint(broker.Supported), broker.Error)})
	}
	return cli.Table(w, []string{"BROKER", "SUPPORTS UP TO"}, rows)
}
