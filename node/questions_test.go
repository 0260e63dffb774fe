package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/rpc"
)

// obey is a duty that does what its question says.
func obey(id int) rpc.Handler {
	return func(ctx context.Context, from kafka.BrokerID, question []byte) ([]byte, error) {
		switch string(question) {
		case "wait":
			<-ctx.Done()
			return nil, ctx.Err()
		case "fail":
			return nil, fmt.Errorf("ask another: %w", kafka.NotLeaderOrFollower)
		case "flood":
			return make([]byte, rpc.MaxResponseBytes+1), nil
		}
		return fmt.Appendf(nil, "%d to %d: %s", id, from, question), nil
	}
}

func TestBrokersAskEachOther(t *testing.T) {
	withSeveral(t, func(t *testing.T, _ *network.Memory, nodes []*Node) {
		for i, node := range nodes {
			node.partitions.questions.Serve('0', obey(i+1))
		}
		time.Sleep(time.Second)
		brokers, ctx := nodes[0].partitions.questions, t.Context()
		told := func() string {
			var all []string
			for _, answer := range brokers.CallAll(ctx, '0', []byte("hi")) {
				all = append(all, fmt.Sprintf("%s (%v)", answer.Response, answer.Err))
			}
			return strings.Join(all, ", ")
		}
		if got := told(); got != "1 to 1: hi (<nil>), 2 to 1: hi (<nil>), 3 to 1: hi (<nil>)" {
			t.Error(got)
		}
		for _, broker := range []kafka.BrokerID{1, 2} {
			for question, want := range map[string]error{
				"fail": kafka.NotLeaderOrFollower, "flood": rpc.ErrTooLarge,
				strings.Repeat("?", rpc.MaxRequestBytes): nil, strings.Repeat("?", rpc.MaxRequestBytes+1): rpc.ErrTooLarge,
			} {
				if _, err := brokers.Call(ctx, broker, '0', []byte(question)); !errors.Is(err, want) {
					t.Errorf("broker %d, %.10s: %v, want %v", broker, question, err, want)
				}
			}
			if _, err := brokers.Call(ctx, broker, '1', nil); !errors.Is(err, rpc.ErrUnsupported) {
				t.Errorf("a kind that broker %d does not serve: %v", broker, err)
			}
		}

		waited, begun := make(chan error), time.Now()
		go func() { _, err := brokers.Call(ctx, 2, '0', []byte("wait")); waited <- err }()
		synctest.Wait()
		told()
		if time.Since(begun) > 10*time.Millisecond {
			t.Errorf("a slow question held up another for %v", time.Since(begun))
		}
		if err := <-waited; !errors.Is(err, context.DeadlineExceeded) || time.Since(begun) != rpc.DefaultTimeout {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}

		if err := nodes[2].Stop(ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := told(); got != "1 to 1: hi (<nil>), 2 to 1: hi (<nil>),  (broker 3: the broker is fenced)" {
			t.Error(got)
		}
	})
}
