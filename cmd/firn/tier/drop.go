package tier

import (
	"fmt"
	"io"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// dropResult is the output of `tier drop`.
type dropResult view.TierDrop

func dropCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drop TOPIC",
		Short: "Give up the records for which the disabling of tiered storage waits",
		Long: "Delete and list the oldest records of a topic with remote.storage.enable=false, also of a compacted one:\n" +
			"those that are only in the bucket, and those that a replica lacks if min.insync.replicas forbids\n" +
			"re-replicating it. They are hidden first, like other deleted records.",
		Example: "  firn topic alter flights -c remote.storage.enable=false -c remote.log.delete.on.disable=true \\\n" +
			"    -c local.retention.ms=-2\n" +
			"  firn tier drop flights --dry-run",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "only list the records")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*dropResult, error) {
		var result dropResult
		path := fmt.Sprint(view.PathTier, "/", url.PathEscape(args[0]), "/drop?dry_run=", *dryRun)
		if err := server.Upload(cmd.Context(), path, nil, &result); err != nil {
			return nil, err
		}
		return &result, result.failure()
	})
}

func (r *dropResult) failure() error {
	for _, p := range r.Partitions {
		if p.Error != "" {
			return fmt.Errorf("partition %d: %s: run the command again when that is fixed", p.Partition, p.Error)
		}
	}
	return nil
}

func (r *dropResult) WriteText(w io.Writer) error {
	if len(r.Partitions) == 0 {
		_, err := fmt.Fprintf(w, "Topic %s has no records to give up.\n", r.Topic)
		return err
	}
	outcome := "deleted"
	if r.DryRun {
		outcome = "would be deleted"
	}
	rows := make([][]string, len(r.Partitions))
	for i, p := range r.Partitions {
		rows[i] = []string{r.Topic, strconv.Itoa(int(p.Partition)), fmt.Sprintf("%d–%d", p.From, p.To), outcome}
		if p.Error != "" {
			rows[i][2], rows[i][3] = "-", "failed: "+p.Error
		}
	}
	return cli.Table(w, []string{"TOPIC", "PARTITION", "OFFSETS", "RESULT"}, rows)
}
