package logfiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/segment"
)

// Command is `firn log`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use: "log", Short: "Dump and verify log files and bucket objects, without a broker",
	},
		dumpCommand(),
		verifyCommand(),
	)
}

// verified is the result of `log verify`.
type verified struct{ storage.VerifyReport }

func verifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify PATH|URL…",
		Short: "Verify log files, partition and log directories, or objects in a bucket",
		Long: "Check every checksum, record, offset and index entry. Each problem is printed with its file and " +
			"position, and\n" +
			"makes the exit status non-zero.\n\n" +
			"PATH is a file (.log, .index, .timeindex, .txnindex, .snapshot, .seg, .leaf, .node, .ckpt, .shard, …) or a\n" +
			"directory with such files. While a broker writes to a file, the end of the file can appear corrupt.\n\n" +
			objectURLHelp,
		Example: "  firn log verify firn-data/log/flights-0\n  firn log verify firn-data/bucket",
		Args:    cli.Takes(cobra.MinimumNArgs(1)),
	}
	return cli.PrintResult(cmd, func(cmd *cobra.Command, paths []string) (*verified, error) {
		report := &verified{storage.VerifyReport{Problems: []storage.VerifyProblem{}}}
		for _, path := range paths {
			if err := report.verify(cmd.Context(), path); err != nil {
				return report, err
			}
		}
		if problems := len(report.Problems); problems > 0 {
			return report, fmt.Errorf("%s found in %s", human.Count(problems, "problem"), human.Count(report.Files, "file"))
		}
		return report, nil
	})
}

// verify checks a file, a directory tree or the objects at a URL, and adds the results to v.
func (v *verified) verify(ctx context.Context, place string) error {
	var report storage.VerifyReport
	if !cli.IsURL(place) && !isObjectName(place) {
		var err error
		report, err = storage.Verify(vfs.OS(), filepath.ToSlash(place))
		v.add(report)
		if err != nil {
			return fmt.Errorf("verify %s: %w", place, err)
		}
	}
	objects, err := eachObject(ctx, place, func(object bucketObject) error { return v.verifyObject(ctx, object) })
	if err == nil && report.Files == 0 && objects == 0 {
		err = errors.New("it contains no log files or bucket objects")
	}
	if err != nil {
		return fmt.Errorf("verify %s: %w", place, err)
	}
	return nil
}

// verifyObject checks one object. Corruption is added to the report instead of returned, so that verification
// continues.
func (v *verified) verifyObject(ctx context.Context, object bucketObject) error {
	report := storage.VerifyReport{Files: 1}
	var corrupt *segment.CorruptError
	if object.isSegment() {
		tail, err := segment.Verify(ctx, object, object.size)
		switch {
		case errors.As(err, &corrupt):
		case err != nil:
			return err
		case object.key != "" && tail.Key().String() != object.key:
			corrupt = &segment.CorruptError{Position: tail.DataBytes, Err: fmt.Errorf("the tail belongs to %s", tail.Key())}
		default:
			report.Batches, report.Records, report.Bytes = tail.BatchCount, tail.RecordCount, tail.DataBytes
		}
	} else if _, err := object.parse(ctx); err != nil && !errors.As(err, &corrupt) {
		return err
	}
	if corrupt != nil {
		report.Problems = []storage.VerifyProblem{{
			File: object.name, Position: corrupt.Position, Message: corrupt.Err.Error(),
		}}
	}
	v.add(report)
	return nil
}

func (v *verified) add(report storage.VerifyReport) {
	v.Files += report.Files
	v.Batches += report.Batches
	v.Records += report.Records
	v.Bytes += report.Bytes
	v.Problems = append(v.Problems, report.Problems...)
}

func (v *verified) WriteText(w io.Writer) error {
	for _, problem := range v.Problems {
		fmt.Fprintln(w, problem)
	}
	_, err := fmt.Fprintf(w, "verified %s: %d batches, %d records, %s\n", human.Count(v.Files, "file"), v.Batches,
		v.Records, human.Bytes(v.Bytes))
	return err
}
