package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	mathrand "math/rand/v2"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/transfer"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// copyResult is the result of `tier copy`.
type copyResult struct {
	To string `json:"to"` // URL of the destination object store
	transfer.Report
}

// TierCopyCommand is `firn tier copy`.
func TierCopyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "copy --to URL",
		Short: "Copy the tiered data of a single node to another object store",
		Long: "Copy the tiered data of a single node from its object store, which may be a directory, to another\n" +
			"one. Do this before other nodes join, because all nodes must share one object store. The command\n" +
			"takes the node's settings as `firn serve` does.\n\n" +
			"The node may keep running during the copy. Then stop it, run the same command again to copy what was\n" +
			"added, and start it with firn.object.store set to the new URL. Only missing objects are copied, so\n" +
			"you can rerun the command after an interrupt. Nothing is deleted.",
		Example: "  firn tier copy --data-dir /var/lib/firn --to 's3://bucket/prefix?region=eu-west-1'",
		Args:    cli.Takes(cobra.NoArgs),
	}
	flags := addNodeFlags(cmd)
	to := cmd.Flags().String("to", "", "`URL` of the destination object store")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*copyResult, error) {
		if *to == "" {
			return nil, cli.UsageError(cmd, errors.New("--to is missing: specify the URL of the destination object store"))
		}
		cfg, err := flags.load()
		if err != nil {
			return nil, err
		}
		return copyHistory(cmd.Context(), cfg, *to, cmd.ErrOrStderr())
	})
}

func copyHistory(ctx context.Context, cfg firn.Config, to string, notes io.Writer) (result *copyResult, err error) {
	logger := newLogger(notes, cli.FormatText, slog.LevelError)
	source, err := transfer.Open(vfs.OS(), cfg)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	from, err := open.ForReading(ctx, cfg.ObjectStore, storeDependencies(logger))
	if err != nil {
		return nil, fmt.Errorf("firn.object.store: %w", err)
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	target, err := open.Store(ctx, to, storeDependencies(logger))
	if err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	progress := cli.NewProgress(notes, time.Now())
	defer progress.End()
	report, err := source.Copy(ctx, from, target, func(r transfer.Report) {
		progress.Tick(time.Now(), func(elapsed time.Duration) string {
			return fmt.Sprintf("%s copied, %s, %s; %s already present", human.Count(int(r.Copied), "object"),
				human.Bytes(r.CopiedBytes), cli.PerSecond(r.CopiedBytes, elapsed), cli.Decimal(r.Present))
		})
	})
	if err != nil {
		return nil, fmt.Errorf("after %s (%s): %w", human.Count(int(report.Copied), "object"),
			human.Bytes(report.CopiedBytes), err)
	}
	return &copyResult{To: to, Report: report}, nil
}

func storeDependencies(logger *slog.Logger) objectstore.Dependencies {
	var seed [32]byte
	_, _ = rand.Read(seed[:]) // crypto/rand.Read never returns an error
	return objectstore.Dependencies{
		Logger: logger, Registerer: prometheus.NewRegistry(), FS: vfs.OS(), Rand: mathrand.New(mathrand.NewChaCha8(seed)),
	}
}

func (r *copyResult) WriteText(w io.Writer) error {
	next := fmt.Sprintf("Set firn.object.store to %s and start the node.", r.To)
	if r.Running {
		next = "The node is running and may upload more: stop it, and run this command again before you continue."
	}
	_, err := fmt.Fprintf(w, "Copied %s (%s). %s (%s) were already present.\n%s\n", human.Count(int(r.Copied), "object"),
		human.Bytes(r.CopiedBytes), cli.Decimal(r.Present), human.Bytes(r.PresentBytes), next)
	return err
}
