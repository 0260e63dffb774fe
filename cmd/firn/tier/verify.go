package tier

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// verification is the result of `tier verify`: the latest known progress and findings of the check.
type verification view.Verification

func verifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify [TOPIC…]",
		Short: "Check the bucket for missing and corrupt objects",
		Long: "Check that every object of the given topics, or of all topics, is in the bucket and not corrupt, and\n" +
			"report objects that belong to no topic. The broker runs this read-only check in the background, and\n" +
			"resumes it after a restart. The command waits for the result; if you interrupt it, the check\n" +
			"continues. Without topics, it also checks the newest checkpoint and restore point, and that all\n" +
			"nodes have the same metadata.",
	}
	server := cli.AddHTTPFlag(cmd)
	depths := []string{"listing", "tails", "data"}
	depth := cmd.Flags().String("depth", "tails",
		"what to check: listing (each object exists), tails (one request per object) or data (every byte); "+
			"with a storage class, the default is listing")
	status := cmd.Flags().Bool("status", false, "show the current or last check instead of starting one")
	stop := cmd.Flags().Bool("stop", false, "stop the current check")
	cli.CompleteFlag(cmd, "depth", depths...)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, topics []string) (*verification, error) {
		if !slices.Contains(depths, *depth) {
			return nil, cli.UsageError(cmd, fmt.Errorf("unknown --depth %q: use one of %s", *depth,
				strings.Join(depths, ", ")))
		}
		if *status && *stop {
			return nil, cli.UsageError(cmd, errors.New("--status and --stop are mutually exclusive"))
		}
		var seen verification
		if *status || *stop {
			ask := server.Get
			if *stop {
				ask = server.Delete
			}
			if err := ask(cmd.Context(), view.PathVerify, &seen); err != nil {
				return nil, err
			}
			if len(seen.Unanswered) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "firn: these nodes did not respond, so their checks are not shown: %s\n",
					cli.JoinIDs(seen.Unanswered))
			}
			return &seen, nil
		}
		query := url.Values{"topic": topics, "depth": {*depth}}
		if !cmd.Flags().Changed("depth") {
			query.Set("avoid_reads", "true")
		}
		if err := server.Post(cmd.Context(), view.PathVerify+"?"+query.Encode(), &seen); err != nil {
			return nil, err
		}
		if seen.Avoided != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "firn:", explainListing(seen.Avoided))
		}
		own := fmt.Sprint(view.PathVerify, "?broker=", seen.Broker)
		last, err := cli.Follow(cmd.Context(), &seen, func() (*verification, error) {
			var seen verification
			return &seen, server.Get(cmd.Context(), own, &seen)
		}, cmd.ErrOrStderr())
		if err != nil {
			return nil, err
		}
		return last, last.failure()
	})
}

func (v *verification) Busy() bool { return v.Running }

func (v *verification) Progress() string {
	text := fmt.Sprintf("%d of %d partitions, %s, %s read, %s", v.Verified, v.Partitions,
		human.Count(int(v.Objects), "object"), human.Bytes(v.Bytes), human.Count(int(v.total()), "finding"))
	if v.Running && v.Partitions == 0 && v.Objects == 0 && v.total() == 0 {
		text = "starting"
	}
	if v.Error != "" {
		text += "; waiting: " + v.Error
	}
	return text
}

func (v *verification) total() (all int64) {
	for _, count := range v.Found {
		all += count
	}
	return all
}

func (v *verification) failure() error {
	switch {
	case v.Error != "":
		return errors.New(v.Error)
	case v.Metadata != nil && len(v.Metadata.Differing) > 0:
		return errors.New("the nodes have different metadata: see \"When nodes have different metadata\" in " +
			"docs/guides/troubleshooting.md")
	case v.total() > 0:
		return fmt.Errorf("%s failed verification", human.Count(int(v.total()), "object"))
	}
	return nil
}

func (v *verification) WriteText(w io.Writer) error {
	if v.StartedAt == 0 {
		_, err := fmt.Fprintln(w, "no verification has run yet")
		return err
	}
	_, err := fmt.Fprintf(w, "depth %s: %s\n%s", v.Depth, v.Progress(), describeComparison(v.Metadata))
	if err != nil || len(v.Findings) == 0 {
		return err
	}
	rows, advice := make([][]string, 0, len(v.Findings)), ""
	for i := range v.Findings {
		f, state := &v.Findings[i], "open"
		if f.Resolved {
			state = "resolved"
		}
		rows = append(rows, []string{f.Kind, state, f.Topic, strconv.Itoa(int(f.Partition)), cli.Decimal(f.BaseOffset),
			cli.Decimal(f.EndOffset), f.Key, f.Detail})
		if !strings.Contains(advice, f.Advice) {
			advice += f.Advice + "\n"
		}
	}
	err = cli.Table(w, []string{"FINDING", "STATE", "TOPIC", "PARTITION", "START", "END", "KEY", "DETAIL"}, rows)
	fmt.Fprint(w, advice)
	return err
}

// describeComparison returns a line about the comparison of the nodes' metadata, or "" if there was none.
func describeComparison(c *view.MetadataComparison) string {
	if c == nil {
		return ""
	}
	text := "metadata: equal on nodes " + cli.JoinIDs(c.Compared)
	if len(c.Differing) > 0 {
		text = fmt.Sprintf("metadata: DIFFERENT on nodes %s (%s); compared: %s", cli.JoinIDs(c.Differing),
			strings.Join(c.Kinds, ", "), cli.JoinIDs(c.Compared))
	}
	if len(c.Missing) > 0 {
		text += "; did not respond: " + cli.JoinIDs(c.Missing)
	}
	return text + "\n"
}

// garbage is the result of `tier gc`.
type garbage view.Garbage

func garbageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Show objects pending deletion from the bucket, and why",
		Long: "Show the objects pending deletion, and why. An object is deleted once its removal is committed, two\n" +
			"later checkpoints are in the bucket, the grace period (firn.tier.gc.grace.ms) has passed, and no\n" +
			"bulk read pins it.\n\n" +
			"A full bucket accepts no checkpoints. --now --without-checkpoint then deletes the records that have\n" +
			"expired and the topics that were deleted so far, but no replaced object. The grace period, holds, pins\n" +
			"and undo still apply. Until the next checkpoint, a restore reports those objects as missing.",
		Args: cli.Takes(cobra.NoArgs),
	}
	server := cli.AddHTTPFlag(cmd)
	now := cmd.Flags().Bool("now", false, "delete eligible objects now instead of within a minute")
	waive := cmd.Flags().Bool("without-checkpoint", false,
		"with --now, free a full bucket: expired records and deleted topics do not wait for checkpoints")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*garbage, error) {
		ask, path, found := server.Get, view.PathGarbage, garbage{}
		switch {
		case *waive && !*now:
			return nil, cli.UsageError(cmd, errors.New("--without-checkpoint requires --now"))
		case *waive:
			ask, path = server.Post, path+"?without_checkpoint=true"
		case *now:
			ask = server.Post
		}
		if err := ask(cmd.Context(), path, &found); err != nil {
			return nil, err
		}
		if found.Error != "" {
			return &found, fmt.Errorf("the last garbage collection failed and will be retried: %s", found.Error)
		}
		return &found, nil
	})
}

func (g *garbage) WriteText(w io.Writer) error {
	return cli.Table(w, []string{"WAITING FOR", "ENTRIES"}, [][]string{
		{"grace period", strconv.Itoa(g.Grace)},
		{"checkpoints", strconv.Itoa(g.Checkpoints)},
		{"pins", strconv.Itoa(g.Pins)},
		{"nothing", strconv.Itoa(g.Due)},
	})
}
