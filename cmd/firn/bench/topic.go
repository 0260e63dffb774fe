package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/query/records"
)

const (
	topicPrefix = "firn-bench-"
	// The timeout and poll interval for a new topic to appear in the brokers' metadata.
	newTopicTimeout  = 10 * time.Second
	newTopicInterval = 100 * time.Millisecond
	// deleteTimeout is the timeout for deleting the topic after a run.
	deleteTimeout = 10 * time.Second
)

// benchTopic is the topic that a benchmark produces to: an existing one, or a temporary one that it creates.
type benchTopic struct {
	name       string
	isOwn      bool
	partitions int32
	replicas   int16
	settings   []string
	keep       bool
	made       bool // the run has created the topic
}

func (b *benchTopic) addFlags(flags *pflag.FlagSet) {
	flags.Int32VarP(&b.partitions, "partitions", "p", 1,
		"partitions of the topic that the command creates; -1 for the cluster's default")
	flags.Int16VarP(&b.replicas, "replicas", "r", -1,
		"replication factor of the created topic; -1 for the cluster's default")
	flags.StringArrayVarP(&b.settings, "config", "c", nil, "setting KEY=VALUE of the created topic (repeatable)")
	flags.BoolVar(&b.keep, "keep", false, "do not delete the created topic at the end")
}

// settle takes the topic name from args or generates one. It rejects topic creation flags for an existing topic.
func (b *benchTopic) settle(cmd *cobra.Command, args []string, now time.Time) error {
	if b.isOwn = len(args) == 0; b.isOwn {
		b.name = fmt.Sprintf("%s%08x", topicPrefix, uint32(now.UnixNano()>>10))
		_, err := topic.ParseConfigs(b.settings)
		return err
	}
	b.name = args[0]
	for _, flag := range []string{"partitions", "replicas", "config", "keep"} {
		if cmd.Flags().Changed(flag) {
			return fmt.Errorf("--%s applies only to a topic created for the run, but %s was specified", flag, b.name)
		}
	}
	return nil
}

// prepare creates the topic unless the user named one, and returns its limits.
func (b *benchTopic) prepare(client *cli.Session, limits *records.TopicLimits) (records.TopicLimit, error) {
	if !b.isOwn {
		return limits.Of(client.Ctx, client.Admin, b.name)
	}
	configs, err := topic.ParseConfigs(b.settings)
	if err != nil {
		return records.TopicLimit{}, err
	}
	if _, err := topic.Create(client, b.name, b.partitions, b.replicas, configs); err != nil {
		return records.TopicLimit{}, err
	}
	b.made = true
	for deadline := time.Now().Add(newTopicTimeout); ; {
		limit, err := limits.Of(client.Ctx, client.Admin, b.name)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || time.Now().After(deadline) {
			return limit, err
		}
		select {
		case <-time.After(newTopicInterval):
		case <-client.Ctx.Done():
			return limit, context.Cause(client.Ctx)
		}
	}
}

// remove deletes a topic that the run created, even after an interrupt, unless --keep is set.
func (b *benchTopic) remove(client *cli.Session) error {
	if !b.made || b.keep {
		return nil
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(client.Ctx), deleteTimeout)
	defer stop()
	if err := topic.Delete(ctx, client.Admin, b.name); err != nil {
		return fmt.Errorf("delete the benchmark topic %s: %w", b.name, err)
	}
	return nil
}
