package api

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	asking "github.com/firnlog/firn/internal/ask"
	"github.com/firnlog/firn/internal/kafka"
)

var errAsked, errAskedOnce = errors.New("asked"), errors.New("asked once")

// tellingBrokers fail with the way in which they were asked.
type tellingBrokers struct{ asking.Brokers }

func (tellingBrokers) Ask(context.Context, kafka.BrokerID, byte, []byte) ([]byte, error) {
	return nil, errAsked
}

func (tellingBrokers) AskOnce(context.Context, kafka.BrokerID, byte, []byte) ([]byte, error) {
	return nil, errAskedOnce
}

func TestOnlyAProduceGoesToAnotherBrokerOnce(t *testing.T) {
	o := &OnBehalf{handlers: &Handlers{}, brokers: tellingBrokers{}}
	for request, want := range map[kmsg.Request]error{
		kmsg.NewPtrProduceRequest(): errAskedOnce, kmsg.NewPtrFetchRequest(): errAsked,
	} {
		if _, err := o.Send(t.Context(), audit.Who{}, 2, request); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}
