package cluster

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// clusterHealth is the result of `cluster health`.
type clusterHealth view.Health

func healthCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Report problems in the cluster and how to fix them",
		Long: "Report problems in the cluster and how to fix them, most severe first. Any node reports on the whole " +
			"cluster.\n\n" +
			"Exit status:\n" +
			"  0  healthy, or only notices\n" +
			"  3  warnings: clients are served, but action is needed\n" +
			"  1  a critical problem, or the cluster is unreachable",
		Args: cli.Takes(cobra.NoArgs),
	}
	server := cli.AddHTTPFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*clusterHealth, error) {
		var health clusterHealth
		if err := server.Get(cmd.Context(), view.PathHealth, &health); err != nil {
			return nil, err
		}
		switch health.Status {
		case view.OK:
			return &health, nil
		case view.Warning:
			return &health, cli.Partial(errors.New("the cluster has warnings"))
		}
		return &health, errors.New("the cluster is in a critical state")
	})
}

func (h *clusterHealth) WriteText(w io.Writer) error {
	var text strings.Builder
	fmt.Fprintln(&text, h.Summary)
	if h.Risk != nil {
		fmt.Fprintln(&text, h.Risk.Summary)
	}
	for _, finding := range h.Findings {
		fmt.Fprintf(&text, "\n%-9s %s\n%-9s %s\n", strings.ToUpper(finding.Severity), finding.What, "", finding.Advice)
	}
	_, err := io.WriteString(w, text.String())
	return err
}
