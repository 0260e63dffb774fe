package tier

import (
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// tierPins is the result of `tier pins`.
type tierPins view.Pins

func pinsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pins",
		Short: "List the pins that protect objects from deletion during bulk reads",
		Long: "List the pins of bulk reads and the remaining time of each lease. A command that reads from the\n" +
			"bucket pins the objects and releases the pin when it finishes. If the command was killed, its pin\n" +
			"remains until the lease expires. --end releases it immediately.",
		Args: cli.Takes(cobra.NoArgs),
	}
	server := cli.AddHTTPFlag(cmd)
	end := cmd.Flags().String("end", "", "release the pin with this `ID` and show it")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*tierPins, error) {
		if *end != "" {
			var ended view.PinStatus
			err := server.Delete(cmd.Context(), view.PathPins+"/"+url.PathEscape(*end), &ended)
			if err != nil {
				return nil, err
			}
			return &tierPins{Pins: []view.PinStatus{ended}}, nil
		}
		var pins tierPins
		if err := server.Get(cmd.Context(), view.PathPins, &pins); err != nil {
			return nil, err
		}
		return &pins, nil
	})
}

func (p *tierPins) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(p.Pins))
	for _, pin := range p.Pins {
		partitions := make([]string, len(pin.Partitions))
		for i, part := range pin.Partitions {
			partitions[i] = strconv.Itoa(int(part.Partition))
		}
		left := time.Duration(pin.LeaseMs) * time.Millisecond
		rows = append(rows, []string{pin.ID, pin.Topic, strings.Join(partitions, ","), left.Truncate(time.Second).String()})
	}
	return cli.Table(w, []string{"ID", "TOPIC", "PARTITIONS", "LEASE LEFT"}, rows)
}
