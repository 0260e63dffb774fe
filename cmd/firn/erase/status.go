package erase

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/httpapi"
)

// outageTimeout is how long --wait keeps polling a node that does not respond. It allows for a restart of the node.
const outageTimeout = 2 * time.Minute

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status [ID]",
		Short: "List erasures, or show the progress and receipt of one",
		Long:  "List erasures, or show one. The state is done only when no copy that firn can reach is left.",
		Args:  cli.Takes(cobra.MaximumNArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	wait := cmd.Flags().Bool("wait", false, "wait until the erasure is done; the exit status is 1 if no record matched")
	all := func(cmd *cobra.Command, _ []string) (*erasures, error) {
		if *wait {
			return nil, cli.UsageError(cmd, errors.New("--wait requires the id of an erasure"))
		}
		found := new(erasures)
		if err := server.Get(cmd.Context(), view.PathErasures, found); err != nil {
			return nil, err
		}
		return found, nil
	}
	one := func(cmd *cobra.Command, ids []string) (*erasure, error) {
		found := new(erasure)
		if err := server.Get(cmd.Context(), view.PathErasures+"/"+url.PathEscape(ids[0]), found); err != nil {
			return nil, err
		}
		if !*wait {
			return found, nil
		}
		return found, await(cmd, server, found)
	}
	return cli.PrintEither(cmd, func(ids []string) bool { return len(ids) > 0 }, all, one)
}

// await updates erasures until they are done. After an error they have their last known state, so that their salt,
// which is reported only once, is still printed.
func await(cmd *cobra.Command, server *cli.HTTPFlag, all ...*erasure) error {
	var removed int64
	for _, last := range all {
		responded := time.Now()
		_, err := cli.Follow(cmd.Context(), last, func() (*erasure, error) {
			next := erasure{Salt: last.Salt, Notes: last.Notes}
			err := server.Get(cmd.Context(), view.PathErasures+"/"+last.ID, &next)
			if err == nil {
				*last, responded = next, time.Now()
			} else if time.Since(responded) > outageTimeout || errors.As(err, new(httpapi.DeniedError)) {
				return last, fmt.Errorf("the erasure continues, but its status is unavailable: %w", err)
			}
			return last, nil
		}, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		removed += last.Records + last.Receipt.TableRows
	}
	if removed == 0 {
		return errNoMatch
	}
	return nil
}
