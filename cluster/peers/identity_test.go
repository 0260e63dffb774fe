package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/tagged"
)

// peer is the broker that accepts the connections of a test.
type peer struct {
	id      kafka.BrokerID
	cluster kafka.UUID
	unnamed bool // it does not report its id
}

// identified responds to the identity check as h.peer, and passes other requests on.
func (h *harness) identified(answer func([]byte, io.Writer)) func([]byte, io.Writer) {
	return func(request []byte, to io.Writer) {
		frame := append([]byte{0, 0, 0, 0}, request[4:8]...)
		switch kmsg.Key(request[1]) {
		case kmsg.DescribeCluster:
			response := kmsg.NewPtrDescribeClusterResponse()
			response.ClusterID = h.peer.cluster.String()
			if !h.peer.unnamed {
				tagged.Status{Broker: h.peer.id}.AddTo(response)
			}
			frame = response.AppendTo(append(frame, 0))
		default:
			answer(request, to)
			return
		}
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		_, _ = to.Write(frame)
	}
}

func TestEveryConnectionChecksWhoAcceptedIt(t *testing.T) {
	for want, wrong := range map[string]peer{
		"is broker 3":            {id: 3},
		"is a broker of cluster": {id: 2, cluster: kafka.UUID{1}},
		"does not report its id": {unnamed: true},
	} {
		inBubble(t, func(t *testing.T, h *harness) {
			h.serve(9092, echo)
			q := NewQuestions(h.client, 1)
			defer q.Stop()
			h.peer = wrong
			_, opened := h.client.Open(t.Context(), 2)
			_, asked := q.Call(t.Context(), 2, 'k', nil)
			for _, err := range []error{opened, asked, h.ask(t.Context(), "a")} {
				if !errors.Is(err, rpc.ErrWrongBroker) || !strings.Contains(err.Error(), want) {
					t.Errorf("want %q: %v", want, err)
				}
			}
			time.Sleep(redialAfter)
			h.peer = peer{id: 2}
			if err := h.ask(t.Context(), "b"); err != nil {
				t.Errorf("once the address is right: %v", err)
			}
		})
	}
}

func TestTheDeadlineOfTheIdentityCheckDoesNotOutlastIt(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		connections := h.serve(9092, echo)
		for range 2 {
			if err := h.ask(t.Context(), "a"); err != nil || *connections != 1 {
				t.Errorf("connection %d: %v", *connections, err)
			}
			time.Sleep(time.Minute)
		}
	})
}

// The machine of the old process has vanished, so nothing closes its connections.
func TestConnectionsToAReplacedProcessAreNotWaitedFor(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		connections := h.serve(9092, func(request []byte, to io.Writer) {
			if kmsg.Key(request[1]) == kmsg.FindCoordinator && !strings.Contains(string(request), "lost") {
				echo(request, to)
			}
		})
		line, begun := h.open(), time.Now()
		defer line.Close()
		calm, hurry := context.WithCancel(t.Context())
		failed := make(chan error)
		h.running.Go(func() { failed <- h.ask(t.Context(), "lost") })
		h.running.Go(func() { _, err := line.askWhile(t.Context(), calm, "lost"); failed <- err })
		synctest.Wait()
		h.register("there", 9092)
		h.image.Brokers[0].Incarnation = kafka.UUID{1}
		hurry()
		if err := h.ask(t.Context(), "a"); err != nil || *connections != 3 {
			t.Errorf("connection %d: %v", *connections, err)
		}
		if first, second := <-failed, <-failed; first == nil || second == nil || time.Since(begun) > 0 {
			t.Errorf("after %v: %v, %v", time.Since(begun), first, second)
		}
	})
}
