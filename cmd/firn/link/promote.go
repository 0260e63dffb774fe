package link

import (
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

func promoteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "promote NAME [TOPIC…]",
		Short: "Stop copying, and open the topics for producers",
		Long: "Open all topics of a link, or the named ones, for producers. Stop the producers at the source first.\n" +
			"The command waits until every record is copied and no transaction is open. After --timeout it opens\n" +
			"no topic, and names what it waited for.\n\n" +
			"If the source is lost, --now opens the topics as they are, ends their open transactions, and lists\n" +
			"the records that are known to be missing. Processing is then at least once: groups continue at the\n" +
			"last offsets whose output was copied, and repeat later input.",
		Example: "  firn link promote old\n  firn link promote old flights --timeout 5m\n" +
			"  firn link promote old --now",
		Args: takesName(cobra.MinimumNArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	timeout := cmd.Flags().Duration("timeout", time.Minute, "how long to wait; at most 30m")
	now := cmd.Flags().Bool("now", false, "do not wait for the source, and accept the loss of uncopied records")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*promoted, error) {
		if *timeout < time.Millisecond {
			return nil, cli.UsageError(cmd, errors.New("--timeout must be positive"))
		}
		request := view.LinkChange{Topics: args[1:], TimeoutMs: timeout.Milliseconds(), Now: *now}
		result, err := post[promoted](cmd, server, pathOf(args[0])+"/promote", request)
		if err != nil && cmd.Context().Err() != nil {
			err = errors.New("interrupted; the promotion may still complete: see `firn link status`")
		}
		return result, err
	})
}

// promoted is the result of `link promote`.
type promoted view.LinkPromotion

func (p *promoted) WriteText(w io.Writer) error {
	if len(p.Topics) == 0 {
		line(w, "No topic was left to promote.")
	} else {
		line(w, "Promoted %s: %s.", human.Count(len(p.Topics), "topic"), listed(p.Topics, len(p.Topics)))
	}
	for _, m := range p.Missing {
		line(w, "not copied: %s of %s-%d", offsets(m.StartOffset, m.EndOffset), m.Topic, m.Partition)
	}
	for _, t := range p.Transactions {
		line(w, "%s: transaction of %s", t.Outcome, transaction(t))
	}
	for _, warning := range p.Warnings {
		line(w, "warning: %s", warning)
	}
	return nil
}
