package tier

import (
	"errors"
	"fmt"
	"io"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// packResult is the output of `tier pack`.
type packResult struct {
	Estimate *view.PackEstimate `json:"estimate"` // the estimated saving; null with --stop
	Run      *packing           `json:"run"`      // the progress of the packing; null with --dry-run
}

// packing is the last polled progress of `tier pack`.
type packing view.Packing

func packCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pack TOPIC",
		Short: "Compress the existing remote segments of a topic",
		Long: "Estimate the saving from samples, and then rewrite the topic's objects with the codec that\n" +
			"firn.remote.pack selects. Clients get the same bytes. The leaders do the work in the background; if you\n" +
			"interrupt the command, they continue. Running it again skips the objects that are done.",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "only show the estimated saving and cost")
	stop := cmd.Flags().Bool("stop", false, "stop packing the topic")
	var rate cli.BytesFlag
	cmd.Flags().Var(&rate, "rate", "bytes that each broker may read per second, such as 50MiB; 0 is unlimited")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*packResult, error) {
		if *dryRun && *stop {
			return nil, cli.UsageError(cmd, errors.New("--dry-run and --stop are mutually exclusive"))
		}
		ctx, path := cmd.Context(), view.PathPack+"/"+url.PathEscape(args[0])
		var result packResult
		if *stop {
			if err := server.Delete(ctx, path, &result.Run); err != nil {
				return nil, err
			}
			return &result, nil
		}
		if err := server.Get(ctx, fmt.Sprint(path, "/estimate?check=", !*dryRun), &result.Estimate); err != nil {
			return nil, err
		}
		if *dryRun {
			return &result, nil
		}
		fmt.Fprintln(cmd.ErrOrStderr(), describeEstimate(result.Estimate))
		if err := server.Post(ctx, path+"?rate="+rate.String(), &result.Run); err != nil {
			return nil, err
		}
		var err error
		result.Run, err = cli.Follow(ctx, result.Run, func() (*packing, error) {
			var seen packing
			return &seen, server.Get(ctx, path, &seen)
		}, cmd.ErrOrStderr())
		if err != nil {
			return nil, err
		}
		return &result, result.Run.failure()
	})
}

func describeEstimate(e *view.PackEstimate) string {
	saved := e.Bytes - e.PackedBytes
	text := fmt.Sprintf("%s: %s with %s; packing saves about %s (%d%%)", e.Topic, human.Count(int(e.Objects), "object"),
		human.Bytes(e.Bytes), human.Bytes(saved), 100*saved/max(e.Bytes, 1))
	if e.ReadBytes > 0 {
		text += fmt.Sprintf("\nIt reads about %s from the bucket, and writes %s.", human.Bytes(e.ReadBytes),
			human.Bytes(max(e.ReadBytes-saved, 0)))
	}
	if e.ReadBytes > 0 && e.Currency != "" {
		text += fmt.Sprintf(" Its requests cost %s once, and it saves %s a month.", cli.Money(e.Cost, e.Currency),
			cli.Money(e.MonthlySaving, e.Currency))
	}
	if e.Advice != nil {
		text += "\n" + describeAdvice(e.Topic, e.Advice)
	}
	return text
}

func describeAdvice(topic string, a *view.PackAdvice) string {
	return fmt.Sprintf("Producers compress with %s. New objects would be about %.0f%% smaller after "+
		"`firn topic alter %s -c %s`.", a.Codec, 100*a.Saving, topic, a.Setting)
}

func (r *packResult) WriteText(w io.Writer) (err error) {
	if r.Run == nil {
		_, err = fmt.Fprintln(w, describeEstimate(r.Estimate))
	} else {
		_, err = fmt.Fprintln(w, r.Run.Progress())
	}
	return err
}

func (p *packing) Busy() bool { return p.Running }

func (p *packing) Progress() string {
	text := fmt.Sprintf("%d of %d partitions, %s packed from %s to %s", p.Done, p.Partitions,
		human.Count(int(p.Packed), "object"), human.Bytes(p.BytesBefore), human.Bytes(p.BytesAfter))
	if p.NoGain > 0 {
		text += fmt.Sprintf(", %d do not compress", p.NoGain)
	}
	if p.Unreadable > 0 {
		text += fmt.Sprintf(", %d cannot be read", p.Unreadable)
	}
	if p.Waiting != "" {
		text += "; waiting: " + p.Waiting
	}
	return text
}

func (p *packing) failure() error {
	switch {
	case p.Error != "":
		return errors.New(p.Error)
	case p.Done < p.Partitions:
		return fmt.Errorf("%d partitions were not finished because a leader changed or did not respond: run the command "+
			"again", p.Partitions-p.Done)
	}
	return nil
}
