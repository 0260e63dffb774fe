package call

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// Topic authorizes the caller and then finds a topic, so that an unauthorized caller cannot learn whether it exists.
func (c *Caller) Topic(img *image.Image, name string, needed access.Operation) (*image.Topic, error) {
	if err := c.Need(needed, acl.Topic(name)); err != nil {
		return nil, err
	}
	return FindTopic(img, name)
}

// FindTopic returns a topic, or an error with status 404. Authorize the caller first.
func FindTopic(img *image.Image, name string) (*image.Topic, error) {
	topic, found := img.Topic(name)
	if !found {
		return nil, Reject(http.StatusNotFound, "topic %q does not exist", name)
	}
	return topic, nil
}

// ChangeTimeoutMs is the timeout sent in Kafka requests that change topics. It is below the HTTP request's timeout, so
// that the controller can report its own timeout first.
const ChangeTimeoutMs = 20_000

// CreateTopic creates a topic with the caller's permissions, or only checks that it could.
func (c *Caller) CreateTopic(ctx context.Context, asked view.NewTopic, validateOnly bool) error {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: asked.Name, NumPartitions: cmp.Or(asked.Partitions, -1), ReplicationFactor: cmp.Or(asked.Replicas, -1),
	}
	for _, name := range slices.Sorted(maps.Keys(asked.Settings)) {
		topic.Configs = append(topic.Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(asked.Settings[name])})
	}
	response, err := Ask[*kmsg.CreateTopicsResponse](ctx, c, c.Here(), 7, &kmsg.CreateTopicsRequest{
		Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: ChangeTimeoutMs, ValidateOnly: validateOnly,
	})
	if err != nil {
		return err
	}
	answer, err := Only(response.Topics)
	return cmp.Or(err, KafkaError(answer.ErrorCode, answer.ErrorMessage))
}
