package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/image/imagetest"
)

// acceptingMetadata has a fixed image, and accepts every command.
type acceptingMetadata struct {
	Metadata
	image *image.Image
}

func (m *acceptingMetadata) Image() *image.Image { return m.image }

func (*acceptingMetadata) Propose(context.Context, command.Command) (any, error) { return nil, nil }

// The golden file has what the handlers reject themselves, which is all that a request with ValidateOnly is told.
func TestHandlersKeepTheirResultsInEveryTopicState(t *testing.T) {
	n := newTestNode(t, nil)
	metadata, options := &acceptingMetadata{Metadata: n.meta}, n.handlers.options
	options.Metadata = metadata
	h, ctx, who := New(options), t.Context(), whoOf(n.conn)
	client := h.caller(&wire.Request{Conn: n.conn})
	operations := imagetest.Operations{
		"add partitions": func(img *image.Image) error {
			metadata.image = img
			_, err := h.addPartitions(ctx, who, &kmsg.CreatePartitionsRequestTopic{Topic: "t", Count: 2}, true)
			return err
		},
		"add to a transaction": func(img *image.Image) error {
			metadata.image = img
			call := addPartitionsCall{partitions: []kafka.TopicPartition{{Topic: "t"}}, errs: make([]error, 1)}
			call.check(h, client)
			return errors.Join(call.errs...)
		},
		"delete": func(img *image.Image) error {
			response := h.deleteTopic(ctx, who, img, &kmsg.DeleteTopicsRequestTopic{Topic: new("t")}, false)
			if response.ErrorCode == 0 {
				return nil
			}
			return fmt.Errorf("%s: %w", deref(response.ErrorMessage), kafka.Errno(response.ErrorCode))
		},
	}
	for _, change := range []string{
		"retention.ms=1", "cleanup.policy=delete", "firn.hold", "firn.registry.last.id=1 cleanup.policy=delete",
		"remote.storage.enable=false remote.log.delete.on.disable=true",
	} {
		cmd := command.AlterConfigs{Resource: command.ResourceTopic, Name: "t"}
		for i, op := range strings.Fields(change) {
			name, value, set := strings.Cut(op, "=")
			cmd.Ops = append(cmd.Ops, command.ConfigOp{Name: name})
			if set {
				cmd.Ops[i].Value = &value
			}
		}
		operations["alter "+change] = func(img *image.Image) error {
			metadata.image = img
			if err := h.checkProtection(ctx, client, cmd, nil); err != nil {
				return err
			}
			topic, _ := img.Topic("t")
			return h.checkTopicChange(img, topic.Configs, withOps(topic.Configs, cmd.Ops))
		}
	}
	datadriven.RunTest(t, "testdata/rules", func(*testing.T, *datadriven.TestData) string { return operations.Report() })
}
