package reassign

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/settings"
)

// status is the result of `reassign status`: the moves in progress.
type status struct {
	Moves       []moveStatus    `json:"moves"`
	Directories []DirectoryMove `json:"directories"`
	// Throttle is the rate set by `firn reassign` or firn.rebalance, in bytes per second per broker. 0 means no limit.
	Throttle  int64    `json:"throttle"`
	Automatic bool     `json:"automatic"` // true if firn.rebalance started the moves
	Notes     []string `json:"notes"`
}

type moveStatus struct {
	MoveReport
	CopiedBytes int64 `json:"copied_bytes"`
	// Lag is the largest lag among the new replicas, in offsets.
	Lag int64 `json:"lag"`
}

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show reassignments in progress",
		Long: "Show all reassignments in progress, however they were started. If those of an interrupted command\n" +
			"have completed, this also removes their throttle and elects their preferred leaders.",
		Args: cli.Takes(cobra.NoArgs),
	}
	brokers := cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*status, error) {
		client, err := Connect(cmd, brokers)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return client.status()
	})
}

func (c *Client) status() (*status, error) {
	result := &status{Moves: []moveStatus{}, Notes: []string{}}
	note, cleaned, err := c.tidy()
	switch {
	case cli.ExitStatus(err) == cli.ExitDenied && note.Owner != "":
		result.Notes = append(result.Notes, "the throttle of completed reassignments is still set: "+err.Error())
	case err != nil:
		return nil, err
	case cleaned:
		result.Notes = append(result.Notes,
			"the reassignments of an interrupted command have completed: their throttle was removed")
	}
	result.Throttle, result.Automatic = note.Rate, note.Owner == throttle.Controller
	s, err := c.Survey()
	if err != nil {
		return nil, err
	}
	if len(s.moving) > 0 {
		if err := c.Weigh(s); err != nil {
			result.Notes = append(result.Notes, "sizes are unavailable: "+err.Error())
		}
	}
	for _, move := range s.sized(s.moving).sorted() {
		one := moveStatus{MoveReport: reportMove(move), CopiedBytes: s.disks.copied(move)}
		for _, id := range move.Added() {
			one.Lag = max(one.Lag, s.disks.replicas[replica{move.Partition, id}].OffsetLag)
			if b := s.Broker(id); b == nil || b.Away {
				result.Notes = append(result.Notes, fmt.Sprintf("%s is waiting for broker %d, which is down", move.Partition, id))
			}
		}
		result.Moves = append(result.Moves, one)
	}
	result.Directories = reportDirectories(s.disks.bound())
	return result, nil
}

// bound returns the destination of each log directory move in progress.
func (d disks) bound() map[replica]string {
	dirs := map[replica]string{}
	for at, future := range d.futures {
		dirs[at] = future.Dir
	}
	return dirs
}

// orphanTimeout is how long a throttle.Note without running moves must stay unchanged to count as abandoned. A live
// owner updates it much sooner.
const orphanTimeout = 3 * time.Second

// tidy cleans up after an interrupted command. If the cluster's throttle.Note lists no running move and stays unchanged
// for orphanTimeout, it elects the preferred leaders and removes the throttle. Otherwise it returns the note.
func (c *Client) tidy() (left throttle.Note, cleaned bool, err error) {
	first := ""
	for begun := time.Now(); ; {
		cluster, err := c.ofCluster()
		note, text := throttle.Read(cluster), cluster[settings.ReassignNote]
		if err != nil || note.Owner == "" || first != "" && text != first {
			return note, false, err
		}
		if moving, err := c.underWay(); err != nil || len(moving.noted(note)) > 0 {
			return note, false, err
		}
		first = text
		if time.Since(begun) < orphanTimeout {
			if err := c.pause(); err != nil {
				return note, false, err
			}
			continue
		}
		if _, err := c.elect(note.Partitions()); err != nil {
			return note, false, err
		}
		if err := c.throttle(cluster, throttle.Spec{}); err != nil {
			return note, false, err
		}
		return throttle.Note{}, true, nil
	}
}

func (s *status) WriteText(w io.Writer) error {
	var rows [][]string
	var copied, bytes int64
	for _, m := range s.Moves {
		rows = append(rows, append(m.row(), human.Bytes(m.CopiedBytes), human.Bytes(m.Bytes), cli.Decimal(m.Lag)))
		copied, bytes = copied+m.CopiedBytes, bytes+m.Bytes
	}
	if err := section(w, []string{"TOPIC", "PARTITION", "FROM", "TO", "COPIED", "OF", "LAG"}, rows); err != nil {
		return err
	}
	if err := writeDirectories(w, s.Directories); err != nil {
		return err
	}
	summary := "No reassignment in progress"
	if count := len(s.Moves) + len(s.Directories); count > 0 {
		summary = human.Count(count, "reassignment") + " in progress"
	}
	if len(s.Moves) > 0 {
		summary += fmt.Sprintf(", %s of %s copied", human.Bytes(copied), human.Bytes(bytes))
		if s.Throttle > 0 {
			summary += fmt.Sprintf(", at %s/s per broker", human.Bytes(s.Throttle))
		}
		if s.Automatic {
			summary += ", started by firn.rebalance"
		}
	}
	return conclude(w, summary, s.Notes)
}
