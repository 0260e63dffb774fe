package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (h *harness) open() *Line {
	h.t.Helper()
	line, err := h.client.Open(h.t.Context(), 2)
	if err != nil {
		h.t.Fatal(err)
	}
	return line
}

// ask sends a request and returns the key in its answer.
func (l *Line) ask(ctx context.Context, key string) (string, error) {
	return l.askWhile(ctx, context.Background(), key)
}

func (l *Line) askWhile(ctx, calm context.Context, key string) (string, error) {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.SetVersion(4)
	request.CoordinatorKeys = []string{key}
	response, err := l.Send(ctx, calm, request, time.Minute)
	if err != nil {
		return "", err
	}
	return response.(*kmsg.FindCoordinatorResponse).Coordinators[0].Key, nil
}

func TestALineHoldsUpNobodyElse(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		connections := h.serve(9092, func(request []byte, to io.Writer) {
			if strings.Contains(string(request), "slow") {
				time.Sleep(10 * time.Second)
			}
			echo(request, to)
		})
		line := h.open()
		defer line.Close()
		for i, key := range []string{"short", strings.Repeat("long", 8000), "slow"} {
			h.running.Go(func() {
				if begun := time.Now(); i == 2 && (h.ask(t.Context(), "other") != nil || time.Since(begun) > 0) {
					t.Errorf("another request took %v", time.Since(begun))
				}
			})
			if got, err := line.ask(t.Context(), key); err != nil || got != key {
				t.Errorf("%.10q was answered with %.10q: %v", key, got, err)
			}
		}
		synctest.Wait()
		if *connections != 2 {
			t.Errorf("there are %d connections", *connections)
		}
	})
}

func TestALineEndsWithItsPatience(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		h.serve(9092, silence)
		line, begun := h.open(), time.Now()
		if _, err := line.ask(t.Context(), "a"); err == nil || time.Since(begun) != time.Minute {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
		line.Close()
		line = h.open()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := line.ask(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a sender that waits a second: %v", err)
		}
		synctest.Wait()
	})
}

func TestALineTakesNoOtherAnswer(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		for port, answer := range map[int32]string{
			1: "HTTP/1.1 400 Bad Request\r\n\r\n",
			2: "\x00\x00\x00\x04\x00\x00\x00\x07",               // to a request that nobody sent
			3: "\x00\x00\x00\x03\x00\x00\x00\x00",               // too short for its header
			4: "\x00\x00\x00\x05\x00\x00\x00\x00\x05",           // a header that ends early
			5: fmt.Sprintf("\x7f%s", strings.Repeat("\x00", 7)), // two gigabytes
		} {
			h.serve(int(port), func(_ []byte, to io.Writer) { _, _ = io.WriteString(to, answer) })
			h.register("there", port)
			line, begun := h.open(), time.Now()
			if _, err := line.ask(t.Context(), "a"); err == nil || time.Since(begun) > 0 {
				t.Errorf("%q: %v after %v", answer, err, time.Since(begun))
			}
			line.Close()
		}
	})
}

func TestALineNudgesItsBrokerAndGoesOn(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		var waiting []byte
		h.serve(9092, func(request []byte, to io.Writer) {
			if kmsg.Key(request[1]) != kmsg.ApiVersions {
				waiting = request
				return
			}
			echo(waiting, to)
			_, _ = fmt.Fprintf(to, "\x00\x00\x00\x07%sany", request[4:8])
		})
		line := h.open()
		defer line.Close()
		for _, wait := range []time.Duration{time.Second, 0, time.Millisecond} {
			calm, cancel := context.WithTimeout(t.Context(), wait)
			begun := time.Now()
			if got, err := line.askWhile(t.Context(), calm, wait.String()); got != wait.String() || time.Since(begun) != wait {
				t.Errorf("calm for %v: %q after %v, %v", wait, got, time.Since(begun), err)
			}
			cancel()
		}
	})
}

func TestALineKeepsItsMemoryWhileLargeAnswersCome(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		h.serve(9092, echo)
		line := h.open()
		defer line.Close()
		for i, step := range []struct {
			key  string
			kept bool
		}{{"large", true}, {"k", true}, {"k", false}} {
			if _, err := line.ask(t.Context(), step.key); err != nil {
				t.Fatal(err)
			}
			if kept := line.in.Cap() >= largeAnswer; kept != step.kept {
				t.Errorf("%d bytes are kept after answer %d", line.in.Cap(), i)
			}
			time.Sleep(keepLargeFor)
		}
	})
}
