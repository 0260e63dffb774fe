package topic

import (
	"cmp"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

// topicList is the result of `topic list`, sorted by name.
type topicList struct {
	Topics []listedTopic `json:"topics"`

	detailed bool
}

type listedTopic struct {
	Topic      string `json:"topic"`
	ID         string `json:"id"`
	Internal   bool   `json:"internal"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Error      string `json:"error,omitempty"`

	Details *topicDetails `json:"details,omitempty"` // only with --details
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [NAME…]",
		Short: "List topics",
		Long: "List topics. --details adds each topic's tiering (on, off, paused or attached), its size on the leaders'\n" +
			"disks and in the bucket, and the timestamps of its first and its newest record. These come from firn's\n" +
			"HTTP listener. If some are unknown, the command shows a dash (-1 in JSON) and exits with status 3.",
	}
	server := cli.AddHTTPFlag(cmd)
	details := cmd.Flags().Bool("details", false, "also show each topic's tiering, size and time span")
	brokers := cli.AddBrokerFlag(cmd)
	internal := cmd.Flags().BoolP("internal", "i", false, "also list internal topics")
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, names []string) (*topicList, error) {
		topics, err := client.Admin.ListTopicsWithInternal(client.Ctx, names...)
		if err != nil {
			return nil, fmt.Errorf("list topics: %w", err)
		}
		// Internal topics are listed if they are named explicitly.
		list, err := listTopics(topics, *internal || len(names) > 0)
		if *details {
			detailsErr := list.addDetails(client, server)
			err = cmp.Or(err, detailsErr)
		}
		return list, err
	})
}

func listTopics(topics kadm.TopicDetails, internal bool) (*topicList, error) {
	list := &topicList{Topics: []listedTopic{}}
	var failed []error
	for _, name := range cli.SortedKeys(topics) {
		topic := topics[name]
		if topic.IsInternal && !internal {
			continue
		}
		listed := listedTopic{Topic: name, ID: kafka.UUID(topic.ID).String(), Internal: topic.IsInternal,
			Partitions: len(topic.Partitions), Replicas: topic.Partitions.NumReplicas()}
		if topic.Err != nil {
			listed.Error = topic.Err.Error()
			failed = append(failed, fmt.Errorf("topic %s: %w", name, topic.Err))
		}
		list.Topics = append(list.Topics, listed)
	}
	return list, cli.Failures("topic", len(list.Topics), failed)
}

func (l *topicList) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(l.Topics))
	for _, topic := range l.Topics {
		if topic.Error == "" { // failed topics are reported on stderr instead
			row := []string{topic.Topic, strconv.Itoa(topic.Partitions), strconv.Itoa(topic.Replicas)}
			if l.detailed {
				row = append(row, topic.Details.cells()...)
			}
			rows = append(rows, row)
		}
	}
	header := []string{"TOPIC", "PARTITIONS", "REPLICAS"}
	if l.detailed {
		header = append(header, "TIERING", "LOCAL", "REMOTE", "OLDEST", "NEWEST")
	}
	return cli.Table(w, header, rows)
}
