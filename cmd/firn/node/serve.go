package node

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/lmittmann/tint"
	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/console"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// stopTimeout limits how long a clean shutdown may take. Exiting on a timeout is safe, because the next start recovers
// as it would from a crash.
const stopTimeout = 60 * time.Second

// ServeCommand is `firn serve`.
func ServeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "serve [FILE]",
		Short: "Run a node in the foreground",
		Long: "Run a node in the foreground until SIGINT or SIGTERM, logging to stderr.\n\n" +
			"Without configuration, it serves the Kafka protocol on 127.0.0.1:9092, and HTTP with the console on\n" +
			"http://127.0.0.1:9644. It keeps its data under ./firn-data, with a directory there in place of a\n" +
			"bucket. `firn config` shows every setting. FILE is a properties file, as with --config.\n\n" +
			"--seed works as in `firn dev`, but while the node already serves clients, and a failure is only logged.",
		Example: "  firn serve\n" +
			"  firn serve server.properties\n" +
			"  firn serve --attach s3://bucket/prefix\n" +
			"  firn serve --data-dir /var/lib/firn --set listeners=PLAINTEXT://0.0.0.0:9092 \\\n" +
			"    --set 'firn.object.store=s3://bucket/prefix?endpoint=http://127.0.0.1:7070&path_style=true'",
		Args: cli.Takes(cobra.MaximumNArgs(1)),
	}
	flags := addNodeFlags(cmd)
	cmd.Flags().StringArrayVar(&flags.addScram, "add-scram", nil,
		"bootstrap `USER`, as SCRAM-SHA-512=[name=NAME,password=PASSWORD] (repeatable)")
	attach := cmd.Flags().StringArray("attach", nil,
		"serve the topics in another cluster's object store `URL`, read-only (repeatable; sets firn.attach)")
	seedDir := cmd.Flags().String("seed", "", seedUsage)
	consoleDir := cmd.Flags().String("console-dir", "",
		"for console development: serve its files from `DIR`, admin/console/assets of a checkout")
	format := cmd.Flags().StringP("format", "f", cli.FormatText, "log format: text or json")
	level := slog.LevelInfo
	cmd.Flags().TextVar(&level, "log-level", level, "minimum log `LEVEL`: debug, info, warn or error")
	cli.CompleteFormat(cmd, cli.FormatText, cli.FormatJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := flags.takeFile(cmd, args); err != nil {
			return err
		}
		if err := cli.CheckFormat(cmd, *format, cli.FormatText, cli.FormatJSON); err != nil {
			return err
		}
		if len(*attach) > 0 {
			flags.set = append(flags.set, "firn.attach="+strings.Join(*attach, ","))
		}
		postponeCollection()
		cfg, err := flags.load()
		if err != nil {
			return err
		}
		deps := firn.Dependencies{LogLevel: new(slog.LevelVar), WaitForStore: true}
		deps.LogLevel.Set(level)
		deps.Logger = newLogger(cmd.ErrOrStderr(), *format, deps.LogLevel)
		if *consoleDir != "" {
			deps.Console = os.DirFS(*consoleDir)
			if _, err := fs.Stat(deps.Console, console.Page); err != nil {
				return cli.UsageError(cmd, fmt.Errorf("--console-dir %s has no %s: use admin/console/assets of a checkout",
					*consoleDir, console.Page))
			}
		}
		return serve(cmd.Context(), cfg, deps, *seedDir)
	}
	return cmd
}

// serve runs a node until ctx ends or the node fails.
func serve(ctx context.Context, cfg firn.Config, deps firn.Dependencies, seedDir string) error {
	logger := deps.Logger
	logger.Info("firn", "version", cli.CurrentVersion().Version, "data", cfg.DataDir, "store", storeName(&cfg))
	boundMemory(logger)
	for _, notice := range cfg.Settings.Notices() {
		level := slog.LevelInfo
		if notice.Warning {
			level = slog.LevelWarn
		}
		logger.Log(ctx, level, notice.Text)
	}
	warnOfOpenDirectories(logger, cfg)
	reload := make(chan os.Signal, 1)
	if cfg.UsesTLS() { // these signals reload TLS certificates; without TLS, SIGHUP still exits and SIGUSR1 is ignored
		signal.Notify(reload, syscall.SIGHUP, syscall.SIGUSR1)
		defer signal.Stop(reload)
	}
	deps.Reload = reload
	running, err := startNode(ctx, cfg, deps)
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	if storeSharesDisk(&cfg) {
		logger.Info("object store is on this node's own disk, so it frees no space and is lost with that disk: " +
			"set firn.object.store to a bucket")
	}
	registry := seedRegistry(&cfg, running.RegistryAddr())
	if err := seed(ctx, logger, seedDir, running.Addr(), registry, cfg.DataDir); err != nil && ctx.Err() == nil {
		logger.Error("failed to seed topics; the next start tries again", "err", err)
	}
	select {
	case <-ctx.Done():
		logger.Info("stopping")
	case <-running.Failed():
	}
	stopCtx, done := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer done()
	if err := running.Stop(stopCtx); err != nil {
		return fmt.Errorf("the node failed: %w", err)
	}
	logger.Info("stopped")
	return nil
}

// boundMemory sets the garbage collector's memory limit to avoid an OOM kill. It respects an explicit GOMEMLIMIT.
func boundMemory(logger *slog.Logger) {
	memory := findMemory()
	if memory.total == 0 {
		return
	}
	debug.SetMemoryLimit(memory.collector)
	logger.Info("detected memory limit", "mib", memory.total>>20, "collector_mib", memory.collector>>20)
	if memory.total < leastMemory {
		logger.Warn("memory limit is below the minimum for a node: increase it", "least_mib", leastMemory>>20)
	}
}

// newLogger returns a JSON logger if requested, and otherwise a text logger, with colours on a terminal.
func newLogger(w io.Writer, format string, level slog.Leveler) *slog.Logger {
	switch {
	case format == cli.FormatJSON:
		return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level}))
	case cli.IsTerminal(w):
		return slog.New(tint.NewTextHandler(w, &tint.Options{
			Level: level, TimeFormat: time.TimeOnly, NoColor: !cli.HasColours(w), ReplaceAttr: printableAttr,
		}))
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level}))
}

// printableAttr replaces the ESC character in a log attribute with "^[". Attributes can hold client-supplied names, and
// the tint handler would pass their escape sequences on to the terminal.
func printableAttr(_ []string, attr slog.Attr) slog.Attr {
	if kind := attr.Value.Kind(); kind == slog.KindString || kind == slog.KindAny {
		if text := attr.Value.String(); strings.Contains(text, "\x1b") {
			attr.Value = slog.StringValue(strings.ReplaceAll(text, "\x1b", "^["))
		}
	}
	return attr
}
