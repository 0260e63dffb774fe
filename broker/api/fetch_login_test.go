package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func TestLongPollEndsWithTheLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, nil)
		n.createTopic("a", 1)
		n.conn.SetSessionEnds(time.Now().Add(7 * time.Second))
		req := fetchRequest("a", kafka.TopicID{}, 0)
		req.MaxWaitMillis = 5000
		for _, want := range []time.Duration{5 * time.Second, 2 * time.Second} {
			if _, took := n.batchesOf(req); took.Round(time.Second) != want {
				t.Errorf("answered after %v, want %v", took, want)
			}
		}
	})
}
