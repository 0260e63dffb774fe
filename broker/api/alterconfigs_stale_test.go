package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// staleMetadata keeps an old image until CatchUp succeeds.
type staleMetadata struct {
	Metadata
	old *image.Image
	err error
}

func (m *staleMetadata) CatchUp(context.Context) error {
	if m.err == nil {
		m.old = nil
	}
	return m.err
}

func (m *staleMetadata) Image() *image.Image {
	if m.old != nil {
		return m.old
	}
	return m.Metadata.Image()
}

func TestAStaleBrokerDoesNotAcknowledgeAResetThatItIgnores(t *testing.T) {
	for _, failure := range []error{nil, context.DeadlineExceeded} {
		n, id := newTestNode(t, nil), fmt.Sprint(testBroker)
		n.handlers.options.Metadata = &staleMetadata{n.meta, n.meta.Image(), failure}
		if _, err := n.meta.Propose(t.Context(), command.AlterConfigs{
			Resource: command.ResourceBroker, Name: id, Ops: []command.ConfigOp{{Name: "log.retention.ms", Value: new("1000")}},
		}); err != nil {
			t.Fatal(err)
		}
		got := ask[*kmsg.AlterConfigsResponse](n, &kmsg.AlterConfigsRequest{
			Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: id}},
		}, 1).Resources[0]
		left := n.meta.Image().BrokerConfig(id)
		if want := failure == nil; (got.ErrorCode == 0) != want || (len(left) == 0) != want {
			t.Errorf("catching up returned %v: the error code is %d, and the settings are %v", failure, got.ErrorCode, left)
		}
	}
}

func TestAStaleBrokerReplacesAListButDoesNotEditIt(t *testing.T) {
	n := newTestNode(t, nil)
	n.handlers.options.Metadata = &staleMetadata{n.meta, n.meta.Image(), context.DeadlineExceeded}
	for op, want := range map[kmsg.IncrementalAlterConfigOp]kafka.Errno{
		kmsg.IncrementalAlterConfigOpSet:      0,
		kmsg.IncrementalAlterConfigOpAppend:   kafka.RequestTimedOut,
		kmsg.IncrementalAlterConfigOpSubtract: kafka.RequestTimedOut,
	} {
		got := ask[*kmsg.IncrementalAlterConfigsResponse](n, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(testBroker),
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
					{Name: "log.cleanup.policy", Op: op, Value: new("compact")},
				},
			}},
		}, 1).Resources[0]
		if got.ErrorCode != int16(want) {
			t.Errorf("%v returned error code %d, want %d", op, got.ErrorCode, want)
		}
	}
}
