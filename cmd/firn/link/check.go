package link

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// unnamed is the placeholder link name that `link check` uses when it is run without NAME.
const unnamed = "unnamed"

func checkCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check [NAME]",
		Short: "Show what a link would copy, and what would go wrong",
		Long: "Check an existing link, or with --from and the other flags of create, one that does not exist yet.\n" +
			"NAME selects the nodes' client properties for the source. Nothing changes on either cluster. The\n" +
			"exit status is 1 if the check finds an error.\n\n" + patternHelp,
		Example: "  firn link check old --from kafka:9092 --acls\n  firn link check old",
		Args:    takesName(cobra.MaximumNArgs(1)),
	}
	server, options := cli.AddHTTPFlag(cmd), addOptionFlags(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*checked, error) {
		if len(args) > 0 {
			return check(cmd, server, args[0], options)
		}
		if len(options.From) == 0 {
			return nil, cli.UsageError(cmd, errors.New("specify the name of a link, or --from HOST:PORT"))
		}
		result, err := check(cmd, server, unnamed, options)
		if result != nil && result.Source == "" && err != nil {
			err = fmt.Errorf("%w; to connect with the nodes' NAME.properties, run `firn link check NAME --from …`", err)
		}
		return result, err
	})
}

// checked is the result of `link check`.
type checked view.LinkCheck

func check(cmd *cobra.Command, server *cli.HTTPFlag, name string, options *view.LinkOptions) (*checked, error) {
	result, err := post[checked](cmd, server, pathOf(name)+"/check", options)
	if err == nil && result.count(view.LinkError) > 0 {
		err = fmt.Errorf("the check found %s", human.Count(result.count(view.LinkError), "error"))
	}
	return result, err
}

func (c *checked) count(severity string) (n int) {
	for _, finding := range c.Findings {
		if finding.Severity == severity {
			n++
		}
	}
	return n
}

func (c *checked) WriteText(w io.Writer) error {
	if c.Source != "" {
		line(w, "source:  cluster %s, %s, Kafka protocol %s", c.Source, human.Count(c.Brokers, "broker"), c.Version)
		size := "up to " + records(c.Records)
		if c.Bytes >= 0 {
			size += " in about " + human.Bytes(c.Bytes)
		}
		fmt.Fprintf(w, "to copy: %s, %s, %s, %s\n\n", human.Count(c.Topics, "topic"),
			human.Count(c.Partitions, "partition"), human.Count(c.Groups, "group"), size)
	}
	for _, finding := range c.Findings {
		line(w, "%-8s %s", finding.Severity+":", finding.Message)
		for _, detail := range []string{listed(finding.Names, finding.Count), finding.Advice} {
			if detail != "" {
				line(w, "         %s", detail)
			}
		}
	}
	if c.count(view.LinkError) == 0 {
		fmt.Fprintf(w, "No errors, %s.\n", human.Count(c.count(view.LinkWarning), "warning"))
	}
	return nil
}
