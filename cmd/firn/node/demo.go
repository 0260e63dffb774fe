package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/demo"
)

// DemoCommand is `firn demo`.
func DemoCommand() *cobra.Command {
	options := demo.Options{}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Demonstrate tiered storage: produce 27,004 real events, upload them and read them back",
		Long: "Start a broker in a new directory and on free ports, and produce 27,004 real events. The broker\n" +
			"uploads them to a bucket and deletes them from the local disk. The demo reads them back and compares\n" +
			"them. It compares them again after a restart, and a third time after deleting everything except the\n" +
			"bucket and restoring the cluster from it. The continuous backup brings back the last events, which were\n" +
			"in no uploaded segment. Last, it exports them to an Iceberg table and prints a query.\n" +
			"The demo takes less than half a minute, and fails if a single byte differs.\n\n" +
			"With --keep on a terminal, a broker then keeps serving the events until Ctrl-C, and the last line is\n" +
			"the address of its console. With --dir, -f json or redirected output, the command exits unless\n" +
			"--serve is set.",
		Args: cli.Takes(cobra.NoArgs),
	}
	cmd.Flags().StringVar(&options.Dir, "dir", "", "`DIR` for the data, which is kept (default a temporary directory)")
	cmd.Flags().StringVar(&options.Store, "store", "",
		"`URL` of a real object store, such as s3://BUCKET/PREFIX; the objects are kept (default a directory in DIR)")
	cmd.Flags().BoolVar(&options.Keep, "keep", false, "keep the temporary directory")
	serving := cmd.Flags().Bool("serve", false,
		"keep the data, and serve it with the console until Ctrl-C (default with --keep on a terminal)")
	format := cmd.Flags().StringP("format", "f", cli.FormatText,
		"output format: text or json (a summary, with progress on stderr); help lists the JSON fields")
	cli.CompleteFormat(cmd, cli.FormatText, cli.FormatJSON, cli.FormatHelp)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := cli.CheckFormat(cmd, *format, cli.FormatText, cli.FormatJSON, cli.FormatHelp); err != nil {
			return err
		}
		if *format == cli.FormatHelp {
			return cli.WriteSchema[demo.Summary](cmd.OutOrStdout())
		}
		options.Out = cmd.OutOrStdout()
		if *format == cli.FormatJSON {
			options.Out = cmd.ErrOrStderr()
		}
		options.Terminal = cli.IsTerminal(options.Out)
		// By default, keep serving only in interactive use. A script, which sets --dir or reads the output, expects the
		// command to exit.
		if !cmd.Flags().Changed("serve") {
			*serving = options.Keep && options.Dir == "" && options.Terminal && *format == cli.FormatText
		}
		options.Keep = options.Keep || *serving
		level := new(slog.LevelVar)
		level.Set(slog.LevelWarn)
		logger := newLogger(cmd.ErrOrStderr(), *format, level)
		options.Start, options.Restore = startForDemo(logger, options.Store), restoreForDemo(logger, options.Store)
		summary, err := demo.Run(cmd.Context(), options)
		if summary == nil {
			return err
		}
		if *format == cli.FormatJSON {
			err = errors.Join(err, cli.WriteJSON(cmd.OutOrStdout(), summary))
		} else {
			err = errors.Join(err, summary.WriteText(options.Out))
		}
		switch {
		case err == nil && *serving:
			return serveDemo(cmd.Context(), options.Out, firn.Dependencies{Logger: logger, LogLevel: level}, summary.Dir,
				options.Store)
		case err == nil && *format == cli.FormatText:
			return summary.WriteNext(options.Out, options.Store)
		}
		return err
	}
	return cmd
}

// configForDemo returns the demo node's configuration. It reads no settings from config files or the environment.
func configForDemo(dir, store string, settings ...string) (firn.Config, error) {
	if settings == nil { // use free ports, since only the demo connects to this node
		settings = []string{
			"listeners=PLAINTEXT://127.0.0.1:0",
			"firn.http.listener=127.0.0.1:0",
			"firn.backup.interval.ms=1000", // the shortest interval allowed, because uploads wait for the next restore point
			"log.retention.check.interval.ms=" + strconv.FormatInt(demo.RetentionCheckInterval.Milliseconds(), 10),
		}
	}
	if store != "" { // which keeps the records of earlier runs
		settings = append(settings, "firn.object.store="+store, "firn.tier.refuse.occupied.prefix=false")
	}
	cfg, err := firn.LoadConfig(firn.Sources{
		DataDir: dir, Set: settings, MemoryBytes: findMemory().bytes(), Processors: runtime.GOMAXPROCS(0),
	})
	if err != nil {
		return cfg, fmt.Errorf("configure the demo's broker: %w", err)
	}
	return cfg, nil
}

func startForDemo(logger *slog.Logger, store string) func(context.Context, string) (demo.Node, error) {
	return func(ctx context.Context, dir string) (demo.Node, error) {
		cfg, err := configForDemo(dir, store)
		if err != nil {
			return nil, err
		}
		return startNode(ctx, cfg, firn.Dependencies{Logger: logger})
	}
}

func restoreForDemo(logger *slog.Logger, store string) func(context.Context, string, string) error {
	return func(ctx context.Context, dir, cluster string) error {
		cfg, err := configForDemo(dir, store)
		if err != nil {
			return err
		}
		id, err := firn.ParseClusterID(cluster)
		if err != nil {
			return err
		}
		_, err = firn.Restore(ctx, cfg, firn.Dependencies{Logger: logger}, firn.RestoreOptions{Cluster: id})
		return err
	}
}

var _ demo.Node = (*firn.Node)(nil)
