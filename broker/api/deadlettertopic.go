package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// CreateDeadLetterTopic creates a dead-letter topic for share groups, with the broker's default partition count and
// replication factor.
func (h *Handlers) CreateDeadLetterTopic(ctx context.Context, name string) error {
	who := audit.Who{Principal: fmt.Sprint(BrokerClientID, h.options.BrokerID)}
	created := h.createAll(ctx, caller{}, who, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: settings.DeadLetters, Value: kmsg.StringPtr("true")}},
	}}})
	if code := kafka.Errno(created.Topics[0].ErrorCode); code != kafka.None {
		return code
	}
	return nil
}
