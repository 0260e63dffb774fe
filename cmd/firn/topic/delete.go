package topic

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/removal"
	"github.com/firnlog/firn/internal/tagged"
)

func deleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME…",
		Short: "Delete topics, including their remote segments",
		Long: "Delete topics, including their remote segments. The output says whether, and until when,\n" +
			"`firn undo topic` can bring a topic back. That needs tiered storage on the topic, and a\n" +
			"firn.undo.ms above 0 or --keep-objects.",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	keep := cmd.Flags().Bool("keep-objects", false, "keep the topics' objects in the bucket (firn.remote.delete=false)")
	brokers := cli.AddBrokerFlag(cmd)
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, names []string) (*deletions, error) {
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		if *keep {
			if err := keepObjects(client, names); err != nil {
				return nil, err
			}
		}
		counts := countRecords(client, names)
		deleted, err := deleteTopics(client, names)
		if deleted != nil {
			deleted.warnings(counts).Print(cmd.ErrOrStderr())
		}
		if err != nil && *keep {
			err = fmt.Errorf("%w; topics that were not deleted keep the setting firn.remote.delete=false", err)
		}
		return deleted, err
	})
}

// keepObjects sets firn.remote.delete=false, so that deleting the topics keeps their objects. If it fails for any
// topic, the caller must delete none.
func keepObjects(client *cli.Session, names []string) error {
	no := "false"
	changes := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "firn.remote.delete", Value: &no}}
	responses, err := client.Admin.AlterTopicConfigs(client.Ctx, changes, names...)
	if err != nil {
		return fmt.Errorf("keep the objects of topics; nothing was deleted: %w", err)
	}
	for _, response := range responses {
		if err := cli.KafkaError(response.Err, response.ErrMessage); err != nil {
			return fmt.Errorf("keep the objects of topic %s; nothing was deleted: %w", response.Name, err)
		}
	}
	return nil
}

// Delete deletes one topic with all its records.
func Delete(ctx context.Context, admin *kadm.Client, name string) error {
	responses, err := admin.DeleteTopics(ctx, name)
	if err != nil {
		return err
	}
	response, found := responses[name]
	err = cli.KafkaError(response.Err, response.ErrMessage)
	if !found {
		err = cli.ErrIncompleteResponse
	}
	if err != nil {
		return fmt.Errorf("delete topic %s: %w", name, err)
	}
	return nil
}

// deletions is the result of `topic delete`.
type deletions struct {
	Topics []deletion `json:"topics"`
}

type deletion struct {
	Topic  string `json:"topic"`
	Status string `json:"status"`
	Error  string `json:"error,omitempty"`
	// Undo reports whether `firn undo topic` can restore the topic. The undo is possible at least until UndoUntil, or
	// indefinitely if UndoUntil is empty.
	Undo      bool   `json:"undo"`
	UndoUntil string `json:"undo_until,omitempty"`
}

// warnings returns a warning for each deleted topic that had records according to counts. It states their number and
// whether they can be brought back.
func (d *deletions) warnings(counts map[string]int64) Warnings {
	warnings := Warnings{}
	for _, topic := range d.Topics {
		undo := removal.UndoImpossible
		if topic.Undo {
			undo = removal.UndoPossible
		}
		if count := counts[topic.Topic]; count > 0 && topic.Error == "" {
			warnings[topic.Topic] = []string{"removed " + human.Count(int(count), "record") + "; " +
				undo.Text("`firn undo topic "+topic.Topic+"` brings them back")}
		}
	}
	return warnings
}

func (d *deletions) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(d.Topics))
	for _, topic := range d.Topics {
		row := topicOutcome{Topic: topic.Topic, Status: topic.Status, Error: topic.Error}.row()
		switch {
		case topic.Error != "":
		case !topic.Undo:
			row[1] += "; this cannot be undone"
		case topic.UndoUntil == "":
			row[1] += "; `firn undo topic` can bring it back at any time"
		default:
			row[1] += "; `firn undo topic` can bring it back until at least " + topic.UndoUntil
		}
		rows = append(rows, row)
	}
	return cli.Table(w, []string{"TOPIC", "STATUS"}, rows)
}

// deleteTimeoutMs is the timeout in a DeleteTopics request. It equals kadm's default.
const deleteTimeoutMs = 15_000

func deleteTopics(client *cli.Session, names []string) (*deletions, error) {
	request := &kmsg.DeleteTopicsRequest{TopicNames: names, TimeoutMillis: deleteTimeoutMs}
	for i := range names {
		request.Topics = append(request.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &names[i]})
	}
	tagged.Ask(&request.UnknownTags)
	sent := time.Now()
	response, err := request.RequestWith(client.Ctx, client.Client)
	if err != nil {
		return nil, fmt.Errorf("delete topics: %w", err)
	}
	return deleteOutcome(names, response, sent)
}

func deleteOutcome(names []string, response *kmsg.DeleteTopicsResponse, sent time.Time) (*deletions, error) {
	answers := map[string]*kmsg.DeleteTopicsResponseTopic{}
	for i := range response.Topics {
		if answer := &response.Topics[i]; answer.Topic != nil {
			answers[*answer.Topic] = answer
		}
	}
	deleted := &deletions{Topics: []deletion{}}
	var failed []error
	for _, name := range names {
		outcome, err := deletion{Topic: name, Status: "deleted"}, cli.ErrIncompleteResponse
		if answer := answers[name]; answer != nil {
			err = cli.ResponseError(answer.ErrorCode, answer.ErrorMessage)
			var ms int64
			if ms, outcome.Undo = tagged.UndoIn(answer); outcome.Undo && ms != tagged.Forever {
				outcome.UndoUntil = sent.Add(time.Duration(ms) * time.Millisecond).UTC().Format(time.RFC3339)
			}
		}
		if err != nil {
			outcome.Status, outcome.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("delete topic %s: %w", name, err))
		}
		deleted.Topics = append(deleted.Topics, outcome)
	}
	return deleted, cli.Failures("topic", len(names), failed)
}
