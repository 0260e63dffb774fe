package diagnose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// maxCPUSeconds keeps a CPU profile within the HTTP client's timeout.
const maxCPUSeconds = 15

// result is the result of `diagnose`.
type result struct {
	File    string `json:"file"`
	Files   int    `json:"files"` // number of files in the archive
	Missing []gap  `json:"missing"`
}

// Command is `firn diagnose`.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "diagnose",
		Short: "Write a diagnostic archive for a bug report",
		Long: "Write a zip file with the versions, settings, health, metrics and Go profiles of every node that\n" +
			"responds. It contains no secret, record or log, but it names hosts, topics, groups and users.\n\n" +
			"The command finds the brokers' HTTP listeners itself. Give those of dedicated controllers, and of nodes\n" +
			"that are still starting, with --node-http. If anything is missing, the command writes the rest, lists\n" +
			"what is missing, and exits with status 3.",
		Example: "  firn diagnose -o report.zip",
		Args:    cli.Takes(cobra.NoArgs),
	}
	c := &collector{server: cli.AddHTTPFlag(cmd), brokers: cli.AddBrokerFlag(cmd)}
	output := cmd.Flags().StringP("output", "o", "",
		"`FILE` to create, or - for stdout (default firn-diagnostics-TIME.zip)")
	cmd.Flags().StringSliceVar(&c.listeners, "node-http", nil, "HTTP listeners of more nodes, as HOST:PORT,… or URLs")
	cmd.Flags().IntVar(&c.cpuSeconds, "cpu-seconds", 5,
		"length of the CPU profile of nodes with firn.http.pprof=true; 0 records none")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*result, error) {
		if c.cpuSeconds < 0 || c.cpuSeconds > maxCPUSeconds {
			return nil, cli.UsageError(cmd, fmt.Errorf("--cpu-seconds must be between 0 and %d", maxCPUSeconds))
		}
		name := *output
		if name == "" {
			name = "firn-diagnostics-" + time.Now().UTC().Format("20060102T150405Z") + ".zip"
		}
		if err := c.writeFile(cmd, name); err != nil {
			return nil, err
		}
		done := &result{File: name, Files: c.archive.files, Missing: c.archive.gaps}
		if slices.ContainsFunc(done.Missing, func(g gap) bool { return !g.Optional }) {
			return done, cli.Partial(errors.New("the archive is incomplete, but still useful for a bug report"))
		}
		return done, nil
	})
}

// writeFile creates the archive. After an error, there is no file.
func (c *collector) writeFile(cmd *cobra.Command, name string) error {
	if out := cmd.OutOrStdout(); name == "-" {
		if cli.IsTerminal(out) {
			return cli.UsageError(cmd, errors.New("-o - would write a zip file to the terminal: redirect it"))
		}
		cmd.SetOut(cmd.ErrOrStderr())
		return c.write(cmd.Context(), out)
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("create the archive: %w; choose another file with -o", err)
	}
	if err = errors.Join(c.write(cmd.Context(), file), file.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

func (c *collector) write(ctx context.Context, w io.Writer) error {
	c.archive = newArchive(w)
	if err := cmp.Or(c.collect(ctx), ctx.Err()); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return c.archive.close()
}

func (r *result) WriteText(w io.Writer) error {
	name := r.File
	if name == "-" {
		name = "an archive"
	}
	_, err := fmt.Fprintf(w, "Wrote %s with %s.\n", name, human.Count(r.Files, "file"))
	if err != nil || len(r.Missing) == 0 {
		return err
	}
	var rows [][]string
	for _, g := range r.Missing {
		rows = append(rows, []string{g.Path, g.Reason})
	}
	fmt.Fprintln(w)
	return cli.Table(w, []string{"MISSING", "REASON"}, rows)
}
