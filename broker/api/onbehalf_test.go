package api

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

var errAsked, errAskedOnce = errors.New("asked"), errors.New("asked once")

// tellingBrokers fail with the way in which they were asked.
type tellingBrokers struct{ rpc.Brokers }

func (tellingBrokers) Call(context.Context, kafka.BrokerID, byte, []byte) ([]byte, error) {
	return nil, errAsked
}

func (tellingBrokers) CallOnce(context.Context, kafka.BrokerID, byte, []byte) ([]byte, error) {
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

func TestAnHTTPProducerThatDoesNotWaitIsRejectedBeforeTheAppend(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		id := n.createTopic("a", 1)
		n.setQuota("user=alice", "producer_byte_rate", 1000)
		o, who := &OnBehalf{handlers: n.handlers}, audit.Who{Principal: "User:alice"}
		send := func() kafka.Errno {
			request := produceRequest("a", id, 0, -1, batch(strings.Repeat("x", 4000)))
			request.SetVersion(9)
			response := must(o.Send(t.Context(), who, testBroker, request)).(*kmsg.ProduceResponse)
			return kafka.Errno(response.Topics[0].Partitions[0].ErrorCode)
		}
		codes := make(chan kafka.Errno, 20)
		for range cap(codes) {
			go func() { codes <- send() }()
		}
		counts := map[kafka.Errno]int{}
		for range cap(codes) {
			counts[<-codes]++
		}
		// The burst of 10,000 bytes ends within the third request.
		if end := n.produce("a", 0, "end"); counts[kafka.None] != 3 || counts[kafka.ThrottlingQuotaExceeded] != 17 || end != 3 {
			t.Errorf("responses %v, and %d records", counts, end)
		}
		for i := range 5 {
			if code := send(); code != kafka.None {
				t.Errorf("request %d of a caller that waits: %v", i, code)
			}
		}
	})
}

func TestAResponseIsCopiedInStepsIntoTheCallersMemory(t *testing.T) {
	records := make([]byte, 3<<20+5)
	rand.NewChaCha8([32]byte{}).Read(records)
	machine, turns := heavy.InMemory(), 0
	machine.GiveWay = func() time.Duration { turns++; return 0 }
	budget := heavy.New(machine)
	history := func(context.Context, *wire.Request) wire.Reply {
		response := wire.NewResponse()
		response.AppendChunk(wire.Chunk{Bytes: records, Heavy: budget})
		return wire.Reply{Response: response}
	}
	ctx := heavy.WithScratch(t.Context(), &heavy.Scratch{})
	req := &wire.Request{Key: wire.KeyFetch, Version: 13, Conn: &wire.Conn{}}
	h := &Handlers{}
	first, second := must(h.serveWhole(ctx, req, history)), must(h.serveWhole(ctx, req, history))
	if !bytes.Equal(second, records) || &first[0] != &second[0] || turns == 0 {
		t.Errorf("same bytes: %t, same memory: %t, turns: %d", bytes.Equal(second, records), &first[0] == &second[0], turns)
	}
}
