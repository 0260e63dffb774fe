package api

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// streamsTopicsTimeout bounds how long a streams group heartbeat waits for the creation of internal topics. After a
	// timeout, the next heartbeat tries again.
	streamsTopicsTimeout = 3 * time.Second
	// streamsTopicsVersion is the CreateTopics version used for a streams group's internal topics. In this version, a
	// request over the mutation quota is rejected instead of delayed.
	streamsTopicsVersion = 7
	// maxStreamsTopics limits the topics that one heartbeat creates, because the heartbeat's memory reservation does not
	// cover topic creation. Subsequent heartbeats create the rest.
	maxStreamsTopics = 200
)

// createStreamsTopics creates internal topics as if the client had sent CreateTopics, so that its permissions and
// mutation quota apply. It returns the first failure.
func (h *Handlers) createStreamsTopics(client *wire.Conn, clientID string, topics []kmsg.TopicInfo) error {
	request := &kmsg.CreateTopicsRequest{
		Version: streamsTopicsVersion, TimeoutMillis: int32(streamsTopicsTimeout.Milliseconds()),
	}
	for _, topic := range topics[:min(len(topics), maxStreamsTopics)] {
		wanted := kmsg.CreateTopicsRequestTopic{
			Topic: topic.Topic, NumPartitions: topic.NumPartitions, ReplicationFactor: cmp.Or(topic.ReplicationFactor, -1),
		}
		for _, c := range topic.Configs {
			wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value})
		}
		request.Topics = append(request.Topics, wanted)
	}
	ctx, cancel := context.WithTimeout(client.Context, streamsTopicsTimeout)
	defer cancel()
	req := &wire.Request{
		Key: request.Key(), Version: request.Version, ClientID: clientID, Body: request.AppendTo(nil),
		Conn: &wire.Conn{Context: ctx, Listener: client.Listener, Remote: client.Remote}, ReceivedAt: time.Now(),
	}
	req.Conn.SetPrincipal(client.Principal())
	frame, err := h.serveWhole(ctx, req, h.routes[req.Key])
	if err != nil {
		return err
	}
	response := &kmsg.CreateTopicsResponse{Version: request.Version}
	if err := readResponse(frame, response); err != nil {
		return err
	}
	for _, topic := range response.Topics {
		if code := kafka.Errno(topic.ErrorCode); code != kafka.None && code != kafka.TopicAlreadyExists {
			return fmt.Errorf("%s: %s", topic.Topic, *cmp.Or(topic.ErrorMessage, new(code.Name())))
		}
	}
	return nil
}
