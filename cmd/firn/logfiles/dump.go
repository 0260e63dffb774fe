package logfiles

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/vfs"
)

func dumpCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dump PATH|URL",
		Short: "Print the contents of a log file, a partition directory or objects in a bucket",
		Long: "Print a line for each batch, index entry and producer, with the field names of kafka-dump-log. PATH is " +
			"a file\n" +
			"(.log, .index, .timeindex, .txnindex, .snapshot, leader-epoch-checkpoint, partition.metadata), a partition\n" +
			"directory, or an object from a bucket: a segment (.seg), or part of a manifest (.leaf, .node) or of a\n" +
			"checkpoint (.ckpt, .shard). For a restore point or a backup object, it lists the partitions and offsets.\n\n" +
			objectURLHelp,
		Example: "  firn log dump firn-data/log/flights-0\n" +
			"  firn log dump --records firn-data/log/flights-0 -f json\n" +
			"  firn log dump 's3://bucket/prefix/00112233445566778899aabbccddeeff/meta/ckpt/?region=eu-central-1'",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	records := cmd.Flags().Bool("records", false, "also print each record")
	format := cmd.Flags().StringP("format", "f", cli.FormatText,
		"output format: text or json (one object per line); help lists the JSON fields")
	cli.CompleteFormat(cmd, cli.FormatText, cli.FormatJSON, cli.FormatHelp)
	checkArgs := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if *format == cli.FormatHelp {
			return nil
		}
		return checkArgs(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.CheckFormat(cmd, *format, cli.FormatText, cli.FormatJSON, cli.FormatHelp); err != nil {
			return err
		}
		if *format == cli.FormatHelp {
			return writeDumpSchema(cmd.OutOrStdout())
		}
		out := bufio.NewWriterSize(cmd.OutOrStdout(), 1<<16)
		visit := func(item fmt.Stringer) error {
			_, err := fmt.Fprintln(out, item)
			return err
		}
		if *format == cli.FormatJSON {
			encoder := json.NewEncoder(out)
			encoder.SetEscapeHTML(false)
			visit = func(item fmt.Stringer) error { return encoder.Encode(dumpedLine(item)) }
		}
		return errors.Join(dump(cmd.Context(), args[0], storage.DumpOptions{Records: *records}, visit), out.Flush())
	}
	return cmd
}

// dump visits the contents of a log file, or of the bucket objects at a path or URL.
func dump(ctx context.Context, place string, options storage.DumpOptions, visit func(fmt.Stringer) error) error {
	found, err := eachObject(ctx, place, func(object bucketObject) error {
		if err := dumpObject(ctx, object, options, visit); err != nil {
			return fmt.Errorf("dump %s: %w", object.name, err)
		}
		return nil
	})
	if err != nil || found > 0 {
		return err
	}
	if err := storage.Dump(vfs.OS(), filepath.ToSlash(place), options, visit); err != nil {
		return fmt.Errorf("dump: %w", err)
	}
	return nil
}
