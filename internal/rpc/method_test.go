package rpc

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// loopback calls the one handler that it has.
type loopback struct {
	Brokers
	handler Handler
}

func (l *loopback) Serve(_ Kind, handler Handler) { l.handler = handler }

func (l *loopback) Call(ctx context.Context, broker kafka.BrokerID, _ Kind, request []byte) ([]byte, error) {
	return l.handler(ctx, broker, request)
}

func TestAMethodReturnsTheResponseOrTheErrorOfItsHandler(t *testing.T) {
	for _, kind := range []Kind{LogSizes, SealSegments} {
		method, brokers := Method[int, int](kind), &loopback{}
		method.Serve(brokers, func(_ context.Context, n int) (int, error) {
			if n < 0 {
				return 0, kafka.OffsetOutOfRange
			}
			return n + 1, nil
		})
		if got, err := method.Call(t.Context(), brokers, 1, 41); got != 42 || err != nil {
			t.Errorf("%c: %d, %v", kind, got, err)
		}
		if _, err := method.Call(t.Context(), brokers, 1, -1); !errors.Is(err, kafka.OffsetOutOfRange) {
			t.Errorf("%c: the handler's error arrives as %v", kind, err)
		}
		if _, err := brokers.handler(t.Context(), 1, []byte("?")); !errors.Is(err, kafka.InvalidRequest) {
			t.Errorf("%c: a malformed request: %v", kind, err)
		}
		if got, err := brokers.handler(t.Context(), 1, nil); (err == nil && string(got) == "1") != (kind == LogSizes) {
			t.Errorf("%c: an empty request: %q, %v", kind, got, err)
		}
		if result := method.Decode(Result[[]byte]{Broker: 1, Response: []byte("?")}); result.Err == nil {
			t.Errorf("%c: a malformed response is decoded as %+v", kind, result)
		}
	}
}

func TestAMethodUsesTheEncodingInTheTable(t *testing.T) {
	if got := Method[bool, int](Verification).Encode(true); string(got) != "true" {
		t.Errorf("JSON: %q", got)
	}
	if got := Method[struct{}, int](Health).Encode(struct{}{}); got != nil {
		t.Errorf("a request without fields: %q", got)
	}
	var decoded bool
	data := Method[bool, int](SurveyNode).Encode(true)
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(&decoded); err != nil || !decoded {
		t.Errorf("gob: %q, %v", data, err)
	}
}
