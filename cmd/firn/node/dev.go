package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// devFlags are those of `firn dev`.
type devFlags struct {
	cluster devCluster
	level   slog.Level
	format  string
}

// DevCommand is `firn dev`.
func DevCommand() *cobra.Command {
	flags := devFlags{level: slog.LevelError}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a cluster of several brokers in one process, to develop against",
		Long: "Run a cluster on this machine until Ctrl-C, with all brokers in one process. The command prints a line for\n" +
			"each broker and the address of the console once the whole cluster serves, and logs errors to stderr.\n\n" +
			"The ports are the same in every run: 9092, 9093 and 9094 for three brokers, 9644 to 9646 for HTTP, and 9192 to\n" +
			"9194 for what the brokers tell each other. The cluster keeps its topics, records and settings in DIR, and the\n" +
			"next run continues with them. Remove DIR to begin anew.\n\n" +
			"Unless a topic asks for something else, its partitions have three replicas, and acks=all needs two of them in\n" +
			"sync. With fewer than three brokers each has a replica, and one is enough. --set default.replication.factor=1\n" +
			"saves disk space. All brokers use one folder in DIR as their bucket.",
		Example: "  firn dev\n" +
			"  firn dev --brokers 1 --data-dir /tmp/one\n" +
			"  firn dev --port 19092 --http-port 19644 --set num.partitions=6",
		Args: cli.Takes(cobra.NoArgs),
	}
	cluster := &flags.cluster
	cmd.Flags().IntVar(&cluster.brokers, "brokers", 3, fmt.Sprintf("number of brokers, 1 to %d", mostDevBrokers))
	cmd.Flags().StringVar(&cluster.dir, "data-dir", "firn-dev", "`DIR` under which the cluster keeps everything")
	cmd.Flags().IntVar(&cluster.port, "port", 9092, fmt.Sprintf("`PORT` of the first broker; the others follow it, and "+
		"brokers reach each other %d above", devControllerPorts))
	cmd.Flags().IntVar(&cluster.httpPort, "http-port", 9644, "`PORT` of the first broker for HTTP; the others follow it")
	cmd.Flags().StringArrayVar(&cluster.settings, "set", nil, "one setting of all brokers, `KEY=VALUE`; may be repeated")
	cmd.Flags().TextVar(&flags.level, "log-level", flags.level, "lowest level that is logged: debug, info, warn or error")
	cmd.Flags().StringVarP(&flags.format, "format", "f", cli.FormatText,
		"text, json (all brokers as one object), or help for the fields of the JSON")
	formats := []string{cli.FormatText, cli.FormatJSON, cli.FormatHelp}
	cli.CompleteFormat(cmd, formats...)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := cli.CheckFormat(cmd, flags.format, formats...); err != nil {
			return err
		}
		if flags.format == cli.FormatHelp {
			return cli.WriteSchema[devResult](cmd.OutOrStdout())
		}
		if err := cluster.check(); err != nil {
			return cli.UsageError(cmd, err)
		}
		return flags.run(cmd)
	}
	return cmd
}

// run starts the cluster, says where it is and stops it when the command is interrupted or a broker fails.
func (f *devFlags) run(cmd *cobra.Command) error {
	ctx, logger := cmd.Context(), newLogger(cmd.ErrOrStderr(), f.format, f.level)
	boundMemory(logger)
	nodes, err := f.cluster.start(ctx, logger)
	if err != nil {
		return err
	}
	result := f.cluster.describe(nodes)
	if f.format == cli.FormatJSON {
		err = cli.WriteJSON(cmd.OutOrStdout(), result)
	} else {
		err = result.WriteText(cmd.OutOrStdout())
	}
	if err == nil {
		err = waitForDev(ctx, nodes)
	}
	return errors.Join(err, stopDev(context.WithoutCancel(ctx), nodes))
}
