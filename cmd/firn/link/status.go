package link

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/retry"
)

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status [NAME]",
		Aliases: []string{"list", "ls"},
		Short:   "Show the lag, topics and groups of links",
		Long: "Show the state and lag of each linked topic, open transactions, gaps and truncations, groups that\n" +
			"are active on both clusters, and topics that still grow at the source after their promotion. A\n" +
			"deleted link is listed while it has topics that were not promoted.",
		Args: takesName(cobra.MaximumNArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	wait := cmd.Flags().Bool("wait", false, "wait until all topics are following or open; fail if one stops or is paused")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*status, error) {
		progress := cli.NewProgress(cmd.ErrOrStderr(), time.Now())
		defer progress.End()
		backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second}
		for {
			result, err := getStatus(cmd.Context(), server, args)
			if err != nil || !*wait {
				return result, err
			}
			behind, err := result.firstBehind()
			if behind == nil {
				return result, err
			}
			progress.Tick(time.Now(), func(time.Duration) string { return cli.Printable(summary(behind)) })
			if err := retry.Sleep(cmd.Context(), backoff.Next()); err != nil {
				return result, err
			}
		}
	})
}

// status is the result of `link status`.
type status struct {
	Links []view.Link `json:"links"`
}

func getStatus(ctx context.Context, server *cli.HTTPFlag, names []string) (*status, error) {
	var result status
	path, into := view.PathLinks, any(&result)
	if len(names) > 0 {
		result.Links = make([]view.Link, 1)
		path, into = pathOf(names[0]), &result.Links[0]
	}
	if err := server.Get(ctx, path, into); err != nil {
		return nil, err
	}
	return &result, nil
}

// firstBehind returns the first link that has not caught up, or nil if all have. It ignores deleted links. It returns
// an error if waiting cannot help: a link is stopped or paused, or there is no link to wait for.
func (s *status) firstBehind() (behind *view.Link, err error) {
	if len(s.Links) == 0 {
		return nil, errors.New("there is no link to wait for")
	}
	if !slices.ContainsFunc(s.Links, func(link view.Link) bool { return !link.Deleted }) {
		return nil, fmt.Errorf("link %s was deleted", s.Links[0].Name)
	}
	for i, link := range s.Links {
		if link.Deleted {
			continue
		}
		switch link.State {
		case view.LinkFollowing, view.LinkOpen:
		case view.LinkStopped, view.LinkPaused:
			return nil, fmt.Errorf("link %s has %s topics", link.Name, link.State)
		default:
			if behind == nil {
				behind = &s.Links[i]
			}
		}
	}
	return behind, nil
}
