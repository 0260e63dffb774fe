package topic

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func deleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME…",
		Short: "Delete topics, including their remote segments",
		Args:  cli.Takes(cobra.MinimumNArgs(1)),
	}
	keep := cmd.Flags().Bool("keep-objects", false, "keep the topics' objects in the bucket (firn.remote.delete=false)")
	brokers := cli.AddBrokerFlag(cmd)
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, names []string) (*topicOutcomes, error) {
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
		responses, err := client.Admin.DeleteTopics(client.Ctx, names...)
		if err != nil {
			return nil, fmt.Errorf("delete topics: %w", err)
		}
		return deleteOutcome(names, responses)
	})
}

// keepObjects has the deletion of topics leave their objects. Unless all of the topics can be told, none is deleted.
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
	if err == nil {
		_, err = deleteOutcome([]string{name}, responses)
	}
	return err
}

func deleteOutcome(names []string, responses kadm.DeleteTopicResponses) (*topicOutcomes, error) {
	deleted := &topicOutcomes{Topics: []topicOutcome{}}
	var failed []error
	for _, name := range names {
		outcome := topicOutcome{Topic: name, Status: "deleted"}
		response, ok := responses[name]
		err := cli.KafkaError(response.Err, response.ErrMessage)
		if !ok {
			err = cli.ErrNoAnswer
		}
		if err != nil {
			outcome.Status, outcome.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("delete topic %s: %w", name, err))
		}
		deleted.Topics = append(deleted.Topics, outcome)
	}
	return deleted, cli.Failures("topic", len(names), failed)
}
