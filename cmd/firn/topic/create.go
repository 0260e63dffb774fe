package topic

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

const cleanupPolicy = "cleanup.policy"

// createdTopics is the result of `topic create`.
type createdTopics struct {
	Topics []createdTopic `json:"topics"`
}

type createdTopic struct {
	topicOutcome
	Partitions int32 `json:"partitions"`
	Replicas   int16 `json:"replicas"`
	// RetentionMs is the retention time, by record timestamp. It is -1 for unlimited, and null if unknown.
	RetentionMs   *int64   `json:"retention_ms"`
	ownRules      bool     // true if retention.ms is set on the topic rather than inherited
	withoutEffect []string // a sentence for each setting that has no effect
}

// createRequest is the command line of `topic create`.
type createRequest struct {
	partitions  int32
	replicas    int16
	assignment  assignment
	settings    []string
	ifNotExists bool
	dryRun      bool
}

func createCommand() *cobra.Command {
	var request createRequest
	cmd := &cobra.Command{
		Use:   "create NAME…",
		Short: "Create topics",
		Long: "Create topics. Records are deleted, also from tiered storage, when their timestamps are older than\n" +
			"retention.ms. As in Kafka, that is seven days unless the cluster has another default. Use -c\n" +
			"retention.ms=-1 to keep records forever.\n\n" +
			"On three or more brokers, a topic gets three replicas by default, and stays available when one\n" +
			"broker fails.\n\n" + cli.UnitsHelp,
		Example: "  firn topic create weather -p 4 -c remote.storage.enable=true -c retention.ms=-1\n" +
			"  firn topic create orders -p 6\n" +
			"  firn topic create payments --replica-assignment 1:2,2:3,3:1",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.Flags().Int32VarP(&request.partitions, "partitions", "p", -1, "number of partitions; -1 for the cluster's default")
	cmd.Flags().Int16VarP(&request.replicas, "replicas", "r", -1, "replication factor; -1 for the cluster's default")
	cmd.Flags().Var(&request.assignment, "replica-assignment",
		"replicas of each partition, preferred leader first, as 1:2,2:3; replaces -p and -r")
	cmd.Flags().StringArrayVarP(&request.settings, "config", "c", nil, "topic setting KEY=VALUE (repeatable)")
	cmd.Flags().BoolVar(&request.ifNotExists, "if-not-exists", false, "succeed if the topic already exists")
	cmd.Flags().BoolVar(&request.dryRun, "dry-run", false, "validate the request without creating anything")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, names []string) (*createdTopics, error) {
		configs, err := ParseConfigs(request.settings)
		if request.assignment != nil && (request.partitions != -1 || request.replicas != -1) {
			err = errors.New("--replica-assignment determines the partition count and replication factor: omit -p and -r")
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		warnings := Warnings{}
		defer warnings.Print(cmd.ErrOrStderr())
		created, err := request.run(client, names, configs)
		if created == nil {
			return nil, err
		}
		for _, topic := range created.Topics {
			warnings[topic.Topic] = append(warnings[topic.Topic], topic.withoutEffect...)
		}
		return created, err
	})
}

// Create creates one topic, and returns a sentence for each of its settings that has no effect. A partition or replica
// count of -1 selects the cluster's default.
func Create(client *cli.Session, name string, partitions int32, replicas int16, configs map[string]string) (
	withoutEffect []string, err error,
) {
	created, err := createRequest{partitions: partitions, replicas: replicas}.run(client, []string{name}, configs)
	if err != nil {
		return nil, err
	}
	return created.Topics[0].withoutEffect, nil
}

func (c createRequest) run(client *cli.Session, names []string, configs map[string]string) (*createdTopics, error) {
	values := pointers(configs)
	create := client.Admin.CreateTopics
	if c.dryRun {
		create = client.Admin.ValidateCreateTopics
	}
	var responses kadm.CreateTopicResponses
	var err error
	if c.assignment != nil {
		responses, err = c.createAssigned(client, names, values)
	} else {
		responses, err = create(client.Ctx, c.partitions, c.replicas, values, names...)
	}
	if err != nil {
		return nil, fmt.Errorf("create topics: %w", err)
	}
	return c.outcome(names, responses)
}

func (c createRequest) outcome(names []string, responses kadm.CreateTopicResponses) (*createdTopics, error) {
	created := &createdTopics{Topics: []createdTopic{}}
	var failed []error
	for _, name := range names {
		response, ok := responses[name]
		topic := createdTopic{topicOutcome: topicOutcome{Topic: name, Status: "created"},
			Partitions: response.NumPartitions, Replicas: response.ReplicationFactor}
		topic.RetentionMs, topic.ownRules = retentionOf(response.Configs)
		values := valuesOf(slices.Collect(maps.Values(response.Configs)), int(response.ReplicationFactor))
		topic.withoutEffect = values.withoutEffect()
		err := cli.KafkaError(response.Err, response.ErrMessage)
		switch {
		case !ok:
			err = cli.ErrIncompleteResponse
		case c.ifNotExists && errors.Is(response.Err, kerr.TopicAlreadyExists):
			err, topic.Status = nil, "exists"
		case c.dryRun:
			topic.Status = "would be created"
		}
		if err != nil {
			topic.Status, topic.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("create topic %s: %w", name, err))
		}
		created.Topics = append(created.Topics, topic)
	}
	return created, cli.Failures("topic", len(names), failed)
}

func (c *createdTopics) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(c.Topics))
	for _, topic := range c.Topics {
		rows = append(rows, append(topic.row(), knownCount(int64(topic.Partitions)), knownCount(int64(topic.Replicas))))
	}
	if err := cli.Table(w, []string{"TOPIC", "STATUS", "PARTITIONS", "REPLICAS"}, rows); err != nil {
		return err
	}
	var expiring []string
	var age string // the topics of one command inherit the same retention
	for _, topic := range c.Topics {
		if ms := topic.RetentionMs; ms != nil && *ms >= 0 && !topic.ownRules {
			expiring, age = append(expiring, topic.Topic), human.Age(*ms)
		}
	}
	if len(expiring) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(w, "note: records are deleted once their timestamps are %s old; to keep them forever: firn "+
		"topic alter %s -c retention.ms=-1\n", age, strings.Join(expiring, " "))
	return err
}

// retentionOf returns a topic's effective retention time, and whether retention.ms is set on the topic rather than
// inherited. The time is nil if unknown, and -1 if the cleanup policy does not include delete.
func retentionOf(configs map[string]kadm.Config) (ms *int64, own bool) {
	policy, retention := configs[cleanupPolicy], configs["retention.ms"]
	if policy.Value == nil || retention.Value == nil {
		return nil, false
	}
	limit, err := strconv.ParseInt(*retention.Value, 10, 64)
	if err != nil {
		return nil, false
	}
	if !slices.Contains(splitList(*policy.Value), "delete") {
		limit = -1
	}
	return &limit, retention.Source == kmsg.ConfigSourceDynamicTopicConfig
}

// splitList splits a comma-separated setting and trims spaces from each item.
func splitList(value string) []string {
	items := strings.Split(value, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}

// knownCount formats a count, or a dash if the response omitted it.
func knownCount(n int64) string {
	if n <= 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}
