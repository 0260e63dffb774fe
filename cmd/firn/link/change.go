package link

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// done is the result of pause, resume and delete.
type done view.Done

func (d *done) WriteText(w io.Writer) error {
	line(w, "%s", d.Done)
	return nil
}

func pauseCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:   "pause NAME [TOPIC…]",
		Short: "Pause copying",
		Long: "Pause copying all topics of a link, or the named ones. They stay readable. Records that the source\n" +
			"deletes in the meantime are never copied.",
	}, &view.LinkChange{})
}

func resumeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resume NAME [TOPIC…]",
		Short: "Resume copying, or undo a promotion",
		Long: "Resume copying paused or stopped topics. A promoted topic becomes a copy again if you name it, or if\n" +
			"all topics are promoted. If records were written to it here, the command lists them and changes\n" +
			"nothing, unless you add --discard. A topic that was deleted here is copied again if you name it.",
		Example: "  firn link resume old\n  firn link resume old flights --copy-anew",
	}
	var request view.LinkChange
	cmd.Flags().BoolVar(&request.CopyAnew, "copy-anew", false, "delete the copy, and copy the source from its start")
	cmd.Flags().BoolVar(&request.Discard, "discard", false, "delete the records written here since the promotion")
	return changeCommand(cmd, &request)
}

// changeCommand makes cmd post request to the link route that is named after the command, such as /pause.
func changeCommand(cmd *cobra.Command, request *view.LinkChange) *cobra.Command {
	cmd.Args = takesName(cobra.MinimumNArgs(1))
	server := cli.AddHTTPFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*done, error) {
		request.Topics = args[1:]
		return post[done](cmd, server, pathOf(args[0])+"/"+cmd.Name(), request)
	})
}

func deleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a link and keep its topics",
		Long: "Delete a link. Its topics keep their records, and the source does not change. Topics that were not\n" +
			"promoted stay read-only, until a new link continues them or `firn link promote NAME --now` opens them.",
		Args: takesName(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*done, error) {
		var result done
		if err := server.Delete(cmd.Context(), pathOf(args[0]), &result); err != nil {
			return nil, err
		}
		return &result, nil
	})
}
