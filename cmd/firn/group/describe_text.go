package group

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

func (d *groupDescriptions) WriteText(w io.Writer) error {
	for i := range d.Groups {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if err := d.Groups[i].WriteText(w); err != nil {
			return err
		}
	}
	return nil
}

func (g *groupDescription) WriteText(w io.Writer) error {
	bound := ""
	if !kafka.IsImportPosition(g.Group) && slices.ContainsFunc(g.Partitions, func(p groupPartition) bool {
		return p.Lag == nil && (p.Start == nil || p.End == nil || *p.End > *p.Start)
	}) {
		bound = " or more"
	}
	fmt.Fprintf(w, "group %s: %s, %s, assignor %s, coordinator %d, %s, lag %d%s\n", cli.Printable(g.Group),
		cli.Printable(g.Type), g.State, cli.OrDash(cli.Printable(g.Assignor)), g.Coordinator,
		human.Count(len(g.Members), "member"), g.Lag, bound)
	for _, status := range g.Status {
		fmt.Fprintln(w, cli.Printable(status))
	}
	if len(g.Members) > 0 {
		fmt.Fprintln(w)
		if err := g.writeMembers(w); err != nil {
			return err
		}
	}
	if len(g.Partitions) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	return g.writePartitions(w)
}

func (g *groupDescription) writeMembers(w io.Writer) error {
	if g.Type == typeStreams {
		return g.writeTasks(w)
	}
	rows := make([][]string, 0, len(g.Members))
	for _, member := range g.Members {
		instance := "-"
		if member.Instance != nil {
			instance = *member.Instance
		}
		rows = append(rows, []string{member.Member, instance, cli.OrDash(member.ClientID), member.Host,
			cli.OrDash(cli.AssignmentText(member.Assignment))})
	}
	return cli.Table(w, []string{"MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNMENT"}, rows)
}

func (g *groupDescription) writePartitions(w io.Writer) error {
	header := []string{"TOPIC", "PARTITION", "COMMITTED", "START", "END", "LAG", "MEMBER"}
	noted := slices.ContainsFunc(g.Partitions, func(p groupPartition) bool { return p.BeyondEnd })
	if noted {
		header = append(header, "NOTE")
	}
	rows := make([][]string, 0, len(g.Partitions))
	for _, p := range g.Partitions {
		member := "-"
		if p.Member != nil {
			member = *p.Member
		}
		row := []string{p.Topic, strconv.Itoa(int(p.Partition)), cli.OffsetText(p.Committed), cli.OffsetText(p.Start),
			cli.OffsetText(p.End), cli.OffsetText(p.Lag), member}
		if noted {
			row = append(row, g.beyondNote(p.BeyondEnd))
		}
		rows = append(rows, row)
	}
	return cli.Table(w, header, rows)
}

// beyondNote returns a note for a committed offset beyond the log end offset, which would otherwise just show a lag of
// 0. It returns "" if beyondEnd is false.
func (g *groupDescription) beyondNote(beyondEnd bool) string {
	if !beyondEnd {
		return ""
	}
	if g.Type == typeShare {
		return "beyond the end: the next fetch moves it back"
	}
	return "beyond the end: consumers will start according to auto.offset.reset"
}
