package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/node/config"
)

// devFlags are the flags of `firn dev`.
type devFlags struct {
	cluster devCluster
	level   slog.Level
	format  string
	seedDir string
}

// DevCommand is `firn dev`.
func DevCommand() *cobra.Command {
	flags := devFlags{level: slog.LevelError}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a development cluster in one process",
		Long: "Run a cluster on this machine until Ctrl-C, with all brokers in one process. Once the cluster is\n" +
			"ready, the command prints a line for each broker and the addresses of the schema registry and the\n" +
			"console. Errors are logged to stderr.\n\n" +
			"All listeners bind to 127.0.0.1, on the same ports in every run: for three brokers, 9092 to 9094 for\n" +
			"Kafka, 9644 to 9646 for HTTP, and 9192 to 9194 for the controllers. The cluster keeps its topics,\n" +
			"records and settings in DIR, and the next run continues with them and with the same number of\n" +
			"brokers. Remove DIR to start over. Settings come only from --set, not from a file or the\n" +
			"environment.\n\n" +
			"By default, topics, committed offsets and transactions have three replicas, with\n" +
			"min.insync.replicas=2. With fewer than three brokers, each has a replica and the minimum is 1. --set\n" +
			"default.replication.factor=1 saves disk space. New topics are tiered, with a directory in DIR as\n" +
			"their bucket; --set firn.remote.storage.default=false turns that off.\n\n" +
			"--seed creates and fills topics before the addresses are printed. Each file or subdirectory that\n" +
			"`firn import` reads becomes the topic of its name. A file TOPIC.flags holds flags for that import,\n" +
			"one on each line; alone, it creates an empty topic. TOPIC-value.avsc, .proto or .schema.json is\n" +
			"registered and encodes the values, and TOPIC-key.* the keys. Topics that exist are not changed.",
		Example: "  firn dev\n" +
			"  firn dev --seed testdata/topics\n" +
			"  firn dev --brokers 1 --data-dir one-broker\n" +
			"  firn dev --port 19092 --http-port 19644 --set num.partitions=6",
		Args: cli.Takes(cobra.NoArgs),
	}
	cluster := &flags.cluster
	cmd.Flags().IntVar(&cluster.brokers, "brokers", 3, fmt.Sprintf("number of brokers, 1 to %d", mostDevBrokers))
	cmd.Flags().StringVar(&cluster.dir, "data-dir", "firn-dev", "`DIR` for all of the cluster's data")
	cmd.Flags().IntVar(&cluster.port, "port", 9092, fmt.Sprintf("`PORT` of the first broker; the others use the next "+
		"ports, and controller ports are %d higher", devControllerPorts))
	cmd.Flags().IntVar(&cluster.httpPort, "http-port", 9644,
		"HTTP `PORT` of the first broker; the others use the next ports")
	cmd.Flags().IntVar(&cluster.registryPort, "registry-port", usualRegistryPort,
		"`PORT` of the schema registry; a free one is used if it is 0 or busy")
	cmd.Flags().StringArrayVar(&cluster.settings, "set", nil, "set one setting on all brokers, `KEY=VALUE` (repeatable)")
	cmd.Flags().StringVar(&flags.seedDir, "seed", "", seedUsage)
	cmd.Flags().TextVar(&flags.level, "log-level", flags.level, "minimum log `LEVEL`: debug, info, warn or error")
	cmd.Flags().StringVarP(&flags.format, "format", "f", cli.FormatText,
		"output format: text or json (all brokers as one object); help lists the JSON fields")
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
		if flags.seedDir != "" {
			if _, _, err := readSeedDir(flags.seedDir); err != nil {
				return cli.UsageError(cmd, fmt.Errorf("--seed: %w", err))
			}
		}
		return flags.run(cmd)
	}
	return cmd
}

// run starts the cluster, prints its addresses, and stops it when the command is interrupted or a broker fails.
func (f *devFlags) run(cmd *cobra.Command) error {
	level := new(slog.LevelVar) // all brokers share it
	level.Set(f.level)
	ctx, logger := cmd.Context(), newLogger(cmd.ErrOrStderr(), f.format, level)
	boundMemory(logger)
	// Logs the command's own messages, regardless of --log-level.
	notes := newLogger(cmd.ErrOrStderr(), f.format, slog.LevelInfo)
	if ignored := config.SettingVariables(os.Environ()); len(ignored) > 0 {
		notes.Warn("ignoring settings in the environment: use --set KEY=VALUE", "variables", ignored)
	}
	nodes, err := f.cluster.start(ctx, logger, level)
	if err != nil {
		return err
	}
	if err := seed(ctx, notes, f.seedDir, nodes[0].Addr(), "", f.cluster.dir); err != nil {
		return errors.Join(err, stopDev(context.WithoutCancel(ctx), nodes))
	}
	result := f.cluster.describe(nodes)
	if port := f.cluster.registryPort; port != 0 && nodes[0].RegistryAddr() != devAddress(port) {
		notes.Warn("port of the schema registry is busy; using another", "port", port, "registry", result.Registry)
	}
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
