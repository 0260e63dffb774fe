package table

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// The pause between two requests for a table's status grows between these bounds.
	pollMin, pollMax = 200 * time.Millisecond, 5 * time.Second
	// defaultTimeout outlasts a transaction of the longest duration that brokers allow by default.
	defaultTimeout = 30 * time.Minute
)

func waitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "wait TABLE",
		Short: "Wait until a managed table has all records up to a time",
		Long: "Wait until a managed table has every record that was committed before a time, apart from accepted\n" +
			"misfits. That is the time of the record's arrival, not its timestamp, so allow for late producers.\n\n" +
			"The exit status is 0 once the table is complete through that time, 3 if it is incomplete before then,\n" +
			"and 1 at the timeout. The table of a linked or attached topic is never complete through any time.",
		Example: "  firn table wait web.flights --through 'today 00:15' --timeout 1h",
		Args:    cli.Takes(cobra.ExactArgs(1)), ValidArgsFunction: cobra.NoFileCompletions,
	}
	brokers, server := cli.AddBrokerFlag(cmd), cli.AddHTTPFlag(cmd)
	text := cmd.Flags().String("through", "now", "the `TIME`, such as 2027-01-09T00:15Z, today or -1h; days begin in UTC")
	timeout := cmd.Flags().Duration("timeout", defaultTimeout, "how long to wait; 0 checks once")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*managedTable, error) {
		now := time.Now()
		through, err := records.ParseTime(*text, now)
		switch {
		case err != nil:
			return nil, cli.UsageError(cmd, fmt.Errorf("--through: %w", err))
		case records.LooksLikeSeconds(through.UnixMilli()): // every table would be complete through that time
			return nil, cli.UsageError(cmd, errors.New("--through is in January 1970: a number means Unix milliseconds"))
		case *timeout < 0:
			return nil, cli.UsageError(cmd, errors.New("--timeout must not be negative"))
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return wait(client, server, args[0], through, now.Add(*timeout))
	})
}

// wait asks for a table's status until that decides the outcome. It outlasts failed exports and requests, such as those
// of a leader change.
func wait(client *cli.Session, server *cli.HTTPFlag, name string, through, deadline time.Time) (*managedTable, error) {
	all, err := find(client, nil)
	if err != nil {
		return nil, err
	}
	table, err := all.named(name)
	if err == nil {
		err = server.Find(client)
	}
	if err != nil {
		return nil, err
	}
	backoff := retry.Backoff{Min: pollMin, Max: pollMax}
	for {
		status, err := topic.TableStatus(client, server, table.Topic, name)
		table.TopicTable = *status
		reached, _ := time.Parse(time.RFC3339, status.CompleteThrough) // zero if it is absent
		switch {
		case cli.ExitStatus(err) == cli.ExitDenied:
			return nil, err
		case status.Table != name:
			return nil, fmt.Errorf("topic %s now has the table %s instead of %s", table.Topic, status.Table, name)
		case !reached.IsZero() && !reached.Before(through):
			return &table, nil
		case status.State == "incomplete":
			return &table, cli.Partial(fmt.Errorf("table %s is incomplete: %s", name, status.Reason))
		case !time.Now().Before(deadline):
			return &table, fmt.Errorf("table %s is not complete through %s: %s", name, through.UTC().Format(time.RFC3339),
				table.whyBehind())
		}
		if err := retry.Sleep(client.Ctx, min(backoff.Next(), time.Until(deadline))); err != nil {
			return nil, err
		}
	}
}

func (t *managedTable) whyBehind() string {
	switch {
	case t.Reason != "":
		return "it is " + t.State + ": " + t.Reason
	case t.State != "current":
		return "it is " + t.State
	case t.CompleteThrough == "":
		return "its topic has an open transaction, is linked or attached, or is exported by a broker before release 0.9"
	}
	return "its next export is not done yet, or an open transaction holds it back: see `firn txn list`"
}

// WriteText prints how complete the table is.
func (t *managedTable) WriteText(w io.Writer) (err error) {
	if t.CompleteThrough != "" {
		_, err = fmt.Fprintf(w, "table %s is complete through %s\n", t.Table, t.CompleteThrough)
	}
	return err
}
