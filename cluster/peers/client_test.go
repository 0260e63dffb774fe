package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore/image"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// harness is a client on the host "here" and what answers on the host "there", in a bubble.
type harness struct {
	t       *testing.T
	memory  *network.Memory
	client  *Client
	image   *image.Image
	stop    func() // the client
	running sync.WaitGroup

	listeners []net.Listener
	peer      peer
}

func inBubble(t *testing.T, test func(t *testing.T, h *harness)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &harness{t: t, memory: network.NewMemory(), image: image.Empty(), peer: peer{id: 2}}
		h.register("there", 9092)
		h.client = New(Options{
			Network: h.memory.Host("here"), Image: func() *image.Image { return h.image }, Listener: "PLAINTEXT",
			ClientID: "broker-1", MaxResponseBytes: 1 << 20,
		})
		ctx, cancel := context.WithCancel(t.Context())
		h.running.Go(func() {
			if err := h.client.Run(ctx); err != nil {
				t.Error(err)
			}
		})
		h.stop = cancel
		defer h.running.Wait()
		defer func() {
			cancel()
			for _, listener := range h.listeners {
				_ = listener.Close()
			}
		}()
		test(t, h)
	})
}

// register has the metadata say where broker 2 is.
func (h *harness) register(host string, port int32) {
	next := *h.image
	next.Brokers = []*image.Broker{{ID: 2, Listeners: []image.Endpoint{
		{Name: "CLIENTS", Host: "elsewhere", Port: 1}, {Name: "PLAINTEXT", Host: host, Port: port},
	}}}
	h.image = &next
}

// serve answers on a port what the test says, until the test ends. It counts the connections.
func (h *harness) serve(port int, answer func(request []byte, to io.Writer)) (connections *int) {
	h.t.Helper()
	listener, err := h.memory.Host("there").Listen(h.t.Context(), fmt.Sprintf(":%d", port))
	if err != nil {
		h.t.Fatal(err)
	}
	h.listeners = append(h.listeners, listener)
	connections = new(int)
	h.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			*connections++
			h.running.Go(func() { answerAll(conn, h.identified(answer)) })
		}
	})
	return connections
}

func answerAll(conn net.Conn, answer func(request []byte, to io.Writer)) {
	defer func() { _ = conn.Close() }()
	for {
		var size [4]byte
		if _, err := io.ReadFull(conn, size[:]); err != nil {
			return
		}
		request := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		answer(request, conn)
	}
}

// largeAnswer is the padding of echo's answer to the key "large". No string can be as long.
const largeAnswer = 4 * keptResponseBytes

// echo answers FindCoordinator with the key that was asked for, and tagged fields in the header.
func echo(request []byte, to io.Writer) {
	asked := kmsg.NewPtrFindCoordinatorRequest()
	asked.SetVersion(4)
	headerSize := 8 + 2 + len("broker-1") + 1
	if err := asked.ReadFrom(request[headerSize:]); err != nil {
		panic(err)
	}
	answer := kmsg.NewPtrFindCoordinatorResponse()
	answer.SetVersion(4)
	answer.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: asked.CoordinatorKeys[0]}}
	if asked.CoordinatorKeys[0] == "large" {
		answer.UnknownTags.Set(9, make([]byte, largeAnswer))
	}
	frame := append([]byte{0, 0, 0, 0}, request[4:8]...)
	frame = answer.AppendTo(append(frame, 1, 0, 2, 'x', 'y')) // one field: number 0, two bytes
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	_, _ = to.Write(frame)
}

func silence([]byte, io.Writer) {}

// ask sends a request and checks that the answer belongs to it.
func (h *harness) ask(ctx context.Context, key string) error {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.SetVersion(4)
	request.CoordinatorKeys = []string{key}
	response, err := h.client.Send(ctx, 2, request)
	if err != nil {
		return err
	}
	if got := response.(*kmsg.FindCoordinatorResponse).Coordinators[0].Key; got != key {
		return fmt.Errorf("%q was answered with %q", key, got)
	}
	return nil
}

func TestRequestsShareAConnectionAndDoNotWaitForEachOther(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		connections := h.serve(9092, echo)
		h.memory.Delay("here", "there", time.Second)
		begun := time.Now()
		var asking sync.WaitGroup
		for i := range 100 {
			asking.Go(func() {
				if err := h.ask(t.Context(), fmt.Sprint("key", i)); err != nil {
					t.Error(err)
				}
			})
		}
		asking.Wait()
		if took := time.Since(begun); *connections != 1 || took > 7*time.Second { // dial, identity check, requests
			t.Errorf("100 requests took %v on %d connections", took, *connections)
		}
	})
}

func TestAnAnswerIsWaitedForNoLongerThanIsWorthWhile(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		silent := true
		connections := h.serve(9092, func(request []byte, to io.Writer) {
			if !silent {
				echo(request, to)
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := h.ask(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a caller that waits a second: %v", err)
		}
		begun := time.Now()
		err := h.ask(t.Context(), "b")
		if took := time.Since(begun); err == nil || !strings.Contains(err.Error(), "no response") || took > responseTimeout {
			t.Errorf("after %v: %v", took, err)
		}
		silent = false
		if err := h.ask(t.Context(), "c"); err != nil || *connections != 2 {
			t.Errorf("on connection %d: %v", *connections, err)
		}
	})
}

func TestABrokerIsFoundWhereverItIs(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		if err := h.ask(t.Context(), "a"); err == nil {
			t.Error("a broker that does not listen has answered")
		}
		time.Sleep(redialAfter)
		h.serve(9092, echo)
		if err := h.ask(t.Context(), "b"); err != nil {
			t.Error(err)
		}
		h.register("there", 9094)
		moved := h.serve(9094, echo)
		if err := h.ask(t.Context(), "c"); err != nil || *moved != 1 {
			t.Errorf("%d connections to the new address: %v", *moved, err)
		}
		h.memory.Disconnect("here", "there")
		synctest.Wait()
		if err := h.ask(t.Context(), "d"); err != nil || *moved != 2 {
			t.Errorf("%d connections once the first was lost: %v", *moved, err)
		}
		h.register("", 9094)
		if err := h.ask(t.Context(), "e"); err == nil || !strings.Contains(err.Error(), "advertised.listeners") {
			t.Errorf("a broker without a host: %v", err)
		}
		if _, err := h.client.Send(t.Context(), kafka.BrokerID(3), kmsg.NewPtrHeartbeatRequest()); err == nil {
			t.Error("a broker that nobody knows has answered")
		}
	})
}

func TestWhatIsNoAnswerEndsTheConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		for port, answer := range map[int32]string{
			1: "HTTP/1.1 400 Bad Request\r\n\r\n",
			2: "\x00\x00\x00\x01\x00",
			3: "\x00\x00\x00\x04\x00\x00\x00\x07",                         // to a request that nobody sent
			4: "\x00\x00\x00\x05\x00\x00\x00\x00\x05",                     // a header that ends early
			5: "\x00\x00\x00\x0a\x00\x00\x00\x00\x00\x00\x00\x00\x00\x7f", // more coordinators than there are bytes
		} {
			h.serve(int(port), func(_ []byte, to io.Writer) { _, _ = io.WriteString(to, answer) })
			h.register("there", port)
			begun := time.Now()
			if err := h.ask(t.Context(), "a"); err == nil || time.Since(begun) > time.Second {
				t.Errorf("%q: %v after %v", answer, err, time.Since(begun))
			}
		}
	})
}

func TestRequestsFailWhenTheNodeStops(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		h.serve(9092, silence)
		failed := make(chan error)
		h.running.Go(func() { failed <- h.ask(t.Context(), "a") })
		synctest.Wait()
		h.stop()
		if err := <-failed; !errors.Is(err, errStopped) {
			t.Errorf("the request that waited: %v", err)
		}
		synctest.Wait()
		if err := h.ask(t.Context(), "b"); !errors.Is(err, errStopped) {
			t.Errorf("the request after it: %v", err)
		}
	})
}
