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
	"github.com/firnlog/firn/internal/records"
)

const (
	topicPrefix = "firn-bench-"
	// A topic that was just made is not known to every broker at once: how long to wait, and between two looks.
	newTopicPatience = 10 * time.Second
	newTopicInterval = 100 * time.Millisecond
	// deletePatience bounds the end of a command that has nothing left to do but to remove its topic.
	deletePatience = 10 * time.Second
)

// benchTopic is the topic of a bench that produces: one that is there, or one of its own, which it removes.
type benchTopic struct {
	name       string
	isOwn      bool
	partitions int32
	replicas   int16
	settings   []string
	keep       bool
	made       bool // it is there, and to be removed
}

func (b *benchTopic) addFlags(flags *pflag.FlagSet) {
	flags.Int32VarP(&b.partitions, "partitions", "p", 1,
		"partitions of the topic that the command creates; -1 for the cluster's default")
	flags.Int16VarP(&b.replicas, "replicas", "r", -1,
		"replication factor of the created topic; -1 for the cluster's default")
	flags.StringArrayVarP(&b.settings, "config", "c", nil, "setting KEY=VALUE of the created topic (repeatable)")
	flags.BoolVar(&b.keep, "keep", false, "do not delete the created topic at the end")
}

// settle takes the command's argument. What is said about a new topic must not be said about one that is there.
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

// prepare creates the topic, if it is to be made, and returns its limits.
func (b *benchTopic) prepare(client *cli.Session, limits *records.TopicLimits) (records.TopicLimit, error) {
	if !b.isOwn {
		return limits.Of(client.Ctx, client.Admin, b.name)
	}
	configs, err := topic.ParseConfigs(b.settings)
	if err != nil {
		return records.TopicLimit{}, err
	}
	if err := topic.Create(client, b.name, b.partitions, b.replicas, configs); err != nil {
		return records.TopicLimit{}, err
	}
	b.made = true
	for deadline := time.Now().Add(newTopicPatience); ; {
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

// remove deletes the topic that was made, also after an interrupt.
func (b *benchTopic) remove(client *cli.Session) error {
	if !b.made || b.keep {
		return nil
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(client.Ctx), deletePatience)
	defer stop()
	if err := topic.Delete(ctx, client.Admin, b.name); err != nil {
		return fmt.Errorf("delete the benchmark topic %s: %w", b.name, err)
	}
	return nil
}
