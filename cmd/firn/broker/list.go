package broker

import (
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reassign"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

type brokerList struct {
	Brokers []listedBroker `json:"brokers"`
}

type listedBroker struct {
	ID       int32  `json:"id"`
	Address  string `json:"address"`
	Rack     string `json:"rack"`
	Serving  bool   `json:"serving"`
	Cordoned bool   `json:"cordoned"` // drained or being drained
	Replicas int    `json:"replicas"`
	Leaders  int    `json:"leaders"`
	// Bytes is the size of the broker's logs, and FreeBytes its free disk space. They are null if its log directories
	// could not be described.
	Bytes     *int64 `json:"bytes"`
	FreeBytes *int64 `json:"free_bytes"`
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List brokers and their load, including brokers that are down",
		Args:  cli.Takes(cobra.NoArgs),
	}
	brokers := cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*brokerList, error) {
		client, err := reassign.Connect(cmd, brokers)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		survey, err := client.Survey()
		if err != nil {
			return nil, err
		}
		list, leaders := &brokerList{Brokers: []listedBroker{}}, map[kafka.BrokerID]int{}
		for _, p := range survey.Partitions {
			leaders[p.Leader]++
		}
		held := survey.Held()
		for _, b := range survey.Registered {
			list.Brokers = append(list.Brokers, listedBroker{
				ID: int32(b.ID), Address: b.Address, Rack: b.Rack, Serving: !b.Away, Cordoned: b.Cordoned,
				Replicas: held[b.ID], Leaders: leaders[b.ID], Bytes: b.UsedBytes, FreeBytes: b.FreeBytes,
			})
		}
		return list, nil
	})
}

func (l *brokerList) WriteText(w io.Writer) error {
	size := func(bytes *int64) string {
		if bytes == nil {
			return "-"
		}
		return human.Bytes(*bytes)
	}
	var rows [][]string
	for _, b := range l.Brokers {
		rows = append(rows, []string{
			strconv.Itoa(int(b.ID)), b.Address, cli.OrDash(b.Rack), b.state(), strconv.Itoa(b.Replicas),
			strconv.Itoa(b.Leaders), size(b.Bytes), size(b.FreeBytes),
		})
	}
	return cli.Table(w, []string{"BROKER", "ADDRESS", "RACK", "STATE", "REPLICAS", "LEADERS", "BYTES", "FREE"}, rows)
}

func (b listedBroker) state() string {
	state := "down"
	if b.Serving {
		state = "serving"
	}
	switch {
	case b.Cordoned && b.Replicas > 0:
		state += ",draining"
	case b.Cordoned:
		state += ",drained"
	}
	return state
}
