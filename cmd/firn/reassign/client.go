package reassign

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// pollInterval is how often reassignments are polled. It is short, because moving a tiered partition copies little
	// data and can finish in about this time.
	pollInterval = 250 * time.Millisecond
	// retryTimeout is how long a request is retried. It outlasts a controller election.
	retryTimeout = 30 * time.Second
	// firnFeature is the ApiVersions feature that identifies a firn cluster. Every firn release that supports
	// reassignments advertises it.
	firnFeature = "firn.version"
)

// Client is a session for managing reassignments. Requests sent through ask stick to one broker until a retry is
// needed, so that the client reads its own writes.
type Client struct {
	*cli.Session
	cmd          *cobra.Command
	stickyBroker *kgo.Broker // the broker in use; nil until one is chosen
	stop         func()
}

// Connect connects to the cluster. After an interrupt, the client stays usable for cli.InterruptGrace, so that the
// command can clean up.
func Connect(cmd *cobra.Command, brokers *cli.BrokerFlag) (*Client, error) {
	session, release, err := brokers.ConnectBeyond(cmd.Context())
	if err != nil {
		return nil, err
	}
	release()
	stop := cli.AfterInterruptGrace(cmd.Context(), func() { session.Cancel(context.Canceled) })
	return &Client{Session: session, cmd: cmd, stop: stop}, nil
}

// Close ends the session.
func (c *Client) Close() {
	c.stop()
	c.Session.Close()
}

// RequireFirn returns an error unless the cluster runs firn. Commands that keep their state in firn-specific cluster
// settings call it before their first change, because Apache Kafka stores unknown settings but never returns their
// values.
func (c *Client) RequireFirn() error {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = cli.Software()
	response, err := ask(c, request, func(r *kmsg.ApiVersionsResponse) error { return kerr.ErrorForCode(r.ErrorCode) })
	if err != nil {
		return fmt.Errorf("describe the cluster's features: %w", err)
	}
	for _, feature := range response.SupportedFeatures {
		if feature.Name == firnFeature {
			return nil
		}
	}
	return fmt.Errorf("`%s` requires a firn cluster, and this one lacks the feature %s; nothing was changed. For Apache "+
		"Kafka, run `firn reassign plan -o plan.json` and pass the file to kafka-reassign-partitions",
		c.cmd.CommandPath(), firnFeature)
}

// pause waits for pollInterval. It fails if the command is interrupted or the session ends.
func (c *Client) pause() error {
	select {
	case <-c.cmd.Context().Done():
		return context.Canceled
	case <-c.Ctx.Done():
		return context.Cause(c.Ctx)
	case <-time.After(pollInterval):
		return nil
	}
}

// ask retries an idempotent request until check accepts the response, the error is not retriable, or retryTimeout runs
// out.
func ask[R kmsg.Response](c *Client, request kmsg.Request, check func(R) error) (R, error) {
	for begun := time.Now(); ; {
		var response R
		answer, err := c.send(request)
		if err == nil {
			response = answer.(R)
			err = check(response)
		}
		var code *kerr.Error
		if err == nil || errors.As(err, &code) && !code.Retriable || time.Since(begun) > retryTimeout {
			return response, err
		}
		c.stickyBroker = nil
		if err := c.pause(); err != nil {
			return response, err
		}
	}
}

func (c *Client) send(request kmsg.Request) (kmsg.Response, error) {
	if c.stickyBroker == nil {
		cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(c.Ctx, c)
		if err != nil {
			return nil, err
		}
		c.stickyBroker = c.Broker(int(cluster.ControllerID))
	}
	return c.stickyBroker.Request(c.Ctx, request)
}

// metadata returns the metadata of the given topics, or of all topics if none are given.
func (c *Client) metadata(topics []string) ([]kmsg.MetadataResponseTopic, error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	response, err := ask(c, request, func(*kmsg.MetadataResponse) error { return nil })
	if err != nil {
		return nil, fmt.Errorf("describe topics: %w", err)
	}
	return response.Topics, nil
}

// placed returns the replicas and leader of each partition of the topics (all if nil). Deleted topics are omitted.
func (c *Client) placed(topics []string) (map[kafka.TopicPartition]balance.Partition, error) {
	described, err := c.metadata(topics)
	placed := map[kafka.TopicPartition]balance.Partition{}
	for _, topic := range described {
		for _, p := range topic.Partitions {
			id := kafka.TopicPartition{Topic: *topic.Topic, Partition: p.Partition}
			placed[id] = balance.Partition{
				ID: id, Replicas: convert[kafka.BrokerID](p.Replicas), Leader: kafka.BrokerID(p.Leader),
			}
		}
	}
	return placed, err
}

// moves holds reassignments by partition.
type moves map[kafka.TopicPartition]balance.Move

func (m moves) sorted() []balance.Move {
	return slices.SortedFunc(maps.Values(m), func(a, b balance.Move) int {
		return a.Partition.Compare(b.Partition)
	})
}

// underWay lists all reassignments in progress, including those of other clients.
func (c *Client) underWay() (moves, error) {
	response, err := ask(c, kmsg.NewPtrListPartitionReassignmentsRequest(),
		func(r *kmsg.ListPartitionReassignmentsResponse) error {
			return cli.ResponseError(r.ErrorCode, r.ErrorMessage)
		})
	if err != nil {
		return nil, fmt.Errorf("list reassignments in progress: %w", err)
	}
	without := func(all, some []int32) []kafka.BrokerID {
		return convert[kafka.BrokerID](slices.DeleteFunc(slices.Clone(all), func(id int32) bool {
			return slices.Contains(some, id)
		}))
	}
	listed := moves{}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			id := kafka.TopicPartition{Topic: topic.Topic, Partition: p.Partition}
			listed[id] = balance.Move{
				Partition: id, From: without(p.Replicas, p.AddingReplicas), To: without(p.Replicas, p.RemovingReplicas),
			}
		}
	}
	return listed, nil
}

// reassign starts moves, or cancels those whose To is nil. It returns an error for each rejected partition.
func (c *Client) reassign(wanted []balance.Move) (rejected map[kafka.TopicPartition]error, err error) {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	byTopic := map[string][]kmsg.AlterPartitionAssignmentsRequestTopicPartition{}
	for _, move := range wanted {
		byTopic[move.Partition.Topic] = append(byTopic[move.Partition.Topic],
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{
				Partition: move.Partition.Partition, Replicas: convert[int32](move.To),
			})
	}
	for _, topic := range cli.SortedKeys(byTopic) {
		request.Topics = append(request.Topics,
			kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic, Partitions: byTopic[topic]})
	}
	_, err = ask(c, request, func(r *kmsg.AlterPartitionAssignmentsResponse) error {
		rejected = map[kafka.TopicPartition]error{}
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				switch err := cli.ResponseError(p.ErrorCode, p.ErrorMessage); {
				case errors.Is(err, kerr.RequestTimedOut), errors.Is(err, kerr.NotController):
					return err
				case err != nil:
					rejected[kafka.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = err
				}
			}
		}
		return cli.ResponseError(r.ErrorCode, r.ErrorMessage)
	})
	if err != nil {
		return nil, fmt.Errorf("reassign partitions: %w", err)
	}
	return rejected, nil
}

// elect runs preferred leader elections, and returns the number of partitions whose leader changed.
func (c *Client) elect(partitions []kafka.TopicPartition) (elected int, err error) {
	// The same batch size as in the controller; it limits how many new leaders clients must find at once.
	const atOnce = 1000
	for some := range slices.Chunk(partitions, atOnce) {
		request := kmsg.NewPtrElectLeadersRequest()
		for topic, numbers := range kafka.ByTopic(some) {
			request.Topics = append(request.Topics, kmsg.ElectLeadersRequestTopic{Topic: topic, Partitions: numbers})
		}
		response, err := ask(c, request, func(r *kmsg.ElectLeadersResponse) error { return kerr.ErrorForCode(r.ErrorCode) })
		if err != nil {
			return elected, fmt.Errorf("elect the preferred leaders: %w", err)
		}
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode == 0 {
					elected++
				}
			}
		}
	}
	return elected, nil
}

// convert converts ids to another type. An empty list becomes nil, which in a request cancels a move.
func convert[To, From ~int32](ids []From) (converted []To) {
	for _, id := range ids {
		converted = append(converted, To(id))
	}
	return converted
}
