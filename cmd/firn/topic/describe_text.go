package topic

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// SourceName returns the display name of a DescribeConfigs config source, such as "topic" for DYNAMIC_TOPIC_CONFIG.
func SourceName(source string) string {
	switch source {
	case "DYNAMIC_TOPIC_CONFIG":
		return "topic"
	case "DYNAMIC_BROKER_CONFIG":
		return "broker, dynamic"
	case "DYNAMIC_DEFAULT_BROKER_CONFIG":
		return "cluster, dynamic"
	case "STATIC_BROKER_CONFIG":
		return "broker"
	case defaultSource:
		return "default"
	}
	return strings.ToLower(strings.ReplaceAll(source, "_", " "))
}

const defaultSource = "DEFAULT_CONFIG"

func (d *topicDescriptions) WriteText(w io.Writer) error {
	for i := range d.Topics {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if err := d.Topics[i].WriteText(w, d.showDefaults); err != nil {
			return err
		}
	}
	return nil
}

func (t *topicDescription) WriteText(w io.Writer, showDefaults bool) error {
	fmt.Fprintf(w, "topic %s, id %s: %s of %s each\n", t.Topic, t.ID,
		human.Count(len(t.Partitions), "partition"), human.Count(t.Replicas, "replica"))
	if t.Source != nil {
		fmt.Fprintf(w, "attached, read-only: topic %s of cluster %s\n", cli.Printable(t.Source.Topic), t.Source.Cluster)
	}
	if t.Link != "" {
		fmt.Fprintf(w, "linked, read-only until `firn link promote %s`\n", cli.Printable(t.Link))
	}
	writeStorage(w, t.Storage)
	writeTable(w, t.Table)
	for _, note := range t.Notes {
		fmt.Fprintf(w, "note: %s\n", note)
	}
	fmt.Fprintln(w)
	if err := t.writeConfigs(w, showDefaults); err != nil {
		return err
	}
	fmt.Fprintln(w)
	return t.writePartitions(w)
}

func (t *topicDescription) writeConfigs(w io.Writer, showDefaults bool) error {
	var rows [][]string
	for _, config := range t.Configs {
		if config.Source == defaultSource && !showDefaults {
			continue
		}
		value := "(hidden)"
		if config.Value != nil {
			value = *config.Value
		}
		rows = append(rows, []string{config.Name, value, SourceName(config.Source)})
	}
	if len(rows) > 0 {
		if err := cli.Table(w, []string{"SETTING", "VALUE", "SOURCE"}, rows); err != nil {
			return err
		}
	}
	if hidden := len(t.Configs) - len(rows); hidden > 0 {
		fmt.Fprintf(w, "(%s at the default: --all shows them)\n", human.Count(hidden, "setting"))
	}
	return nil
}

func (t *topicDescription) writePartitions(w io.Writer) error {
	header := []string{"PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "START", "LOCAL START", "TIERED END", "END"}
	rows := make([][]string, 0, len(t.Partitions))
	for _, p := range t.Partitions {
		leader := "none"
		if p.Leader >= 0 {
			leader = strconv.Itoa(int(p.Leader))
		}
		row := []string{strconv.Itoa(int(p.Partition)), leader, strconv.Itoa(int(p.LeaderEpoch)),
			cli.JoinIDs(p.Replicas), cli.JoinIDs(p.ISR), cli.OffsetText(p.Start), cli.OffsetText(p.LocalStart),
			cli.OffsetText(p.TieredEnd), cli.OffsetText(p.End)}
		rows = append(rows, row)
	}
	for _, column := range []struct { // optional columns, shown only if not empty
		name, none string
		text       func(*partitionDescription) string
	}{
		{"LAG", "-", (*partitionDescription).lagText},
		{"REASSIGNMENT", "-", (*partitionDescription).moveText},
		{"ERROR", "", func(p *partitionDescription) string { return p.Error }},
	} {
		if !slices.ContainsFunc(t.Partitions, func(p partitionDescription) bool { return column.text(&p) != "" }) {
			continue
		}
		header = append(header, column.name)
		for i := range rows {
			rows[i] = append(rows[i], cmp.Or(column.text(&t.Partitions[i]), column.none))
		}
	}
	return cli.Table(w, header, rows)
}
