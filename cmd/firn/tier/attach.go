package tier

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// attached is the result of `tier attach`.
type attached view.Attachment

func attachCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "attach URL",
		Short: "Serve another cluster's topics from its bucket, read-only",
		Long: "Serve the tiered topics of another cluster from its bucket, and follow its uploads. URL is that\n" +
			"cluster's firn.object.store. Every node reads it with its own credentials and never writes to it.\n" +
			"The source's schemas are always attached. `firn tier status` shows the attachments. Attaching\n" +
			"the same cluster again replaces its URL and --topics.\n\n" +
			"It requires Alter on the cluster.",
		Example: "  firn tier attach s3://bucket/prefix\n" +
			"  firn tier attach s3://bucket/prefix --topics 'flights|weather.*' --prefix eu.",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	var request view.NewAttachment
	server, flags := cli.AddHTTPFlag(cmd), cmd.Flags()
	flags.StringVar(&request.Cluster, "cluster", "", "`ID` of the source, if the bucket has several clusters")
	flags.StringVar(&request.Pattern, "topics", "", "attach only topics whose whole name matches this `REGEXP`")
	flags.StringVar(&request.Prefix, "prefix", "", "add `TEXT` in front of each topic's name")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*attached, error) {
		var result attached
		request.URL = args[0]
		if err := server.Send(cmd.Context(), view.PathAttachments, request, &result); err != nil {
			return nil, err
		}
		return &result, nil
	})
}

func (a *attached) WriteText(w io.Writer) error {
	return writeAttachments(w, []view.Attachment{view.Attachment(*a)})
}

// detached is the result of `tier detach`.
type detached view.Done

func detachCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "detach CLUSTER",
		Short: "Stop serving the topics of an attached cluster",
		Long: "Remove the topics of an attached cluster, and the offsets that groups have committed for them here.\n" +
			"The source's bucket does not change. CLUSTER is an id from `firn tier status`.",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*detached, error) {
		var result detached
		if err := server.Delete(cmd.Context(), view.PathAttachments+"/"+url.PathEscape(args[0]), &result); err != nil {
			return nil, err
		}
		return &result, nil
	})
}

func (d *detached) WriteText(w io.Writer) error {
	_, err := fmt.Fprintln(w, d.Done)
	return err
}

func writeAttachments(w io.Writer, all []view.Attachment) error {
	var rows [][]string
	for _, a := range all {
		age := "-"
		if a.CheckpointAt > 0 {
			age = max(time.Since(time.UnixMilli(a.CheckpointAt)), 0).Round(time.Second).String()
		}
		rows = append(rows, []string{
			cmp.Or(a.Cluster, "-"), a.State, age, knownOffset(int64(a.Topics)), localSize(a.Bytes),
			cmp.Or(a.Prefix, "-"), a.URL,
		})
	}
	err := cli.Table(w, []string{"ATTACHED CLUSTER", "STATE", "CHECKPOINT AGE", "TOPICS", "BYTES", "PREFIX", "URL"}, rows)
	for _, a := range all {
		note := func(text string) { fmt.Fprintln(w, cli.Printable("note: "+cmp.Or(a.Cluster, a.URL)+": "+text)) }
		if a.Following != a.Cluster {
			note("it was restored as cluster " + a.Following)
		}
		if a.Reason != "" {
			note(a.Reason)
		} else if a.Pattern != "" && (a.Topics == 0 || a.Topics == 1 && a.Schemas) && len(a.Skipped) == 0 {
			note("no tiered topic's whole name matches the regular expression " + a.Pattern)
		}
		for _, skipped := range a.Skipped {
			note("topic " + skipped.Topic + " is not attached: " + skipped.Reason)
		}
	}
	return err
}
