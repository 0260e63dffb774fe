//go:build integration

package undo

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// Undo of a topic and recreated topic: the new topic and its committed offsets are not changed.
func TestADeletedTopicComesBackBesideANewOneOfItsName(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(map[string]string{"max.message.bytes": "77777"}))
		first := c.ProduceBatches("t", 0, 0, 500)
		c.CommitOffsets("g", "t", 490)
		firstID := c.DeleteTopic("t")
		if c.HasTopic(2, "t") {
			t.Error("clients still see the deleted topic")
		}
		c.Sleep(time.Second)
		c.ExpectOffset("g", "t", -1)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		second := c.ProduceBatches("t", 0, 0, 30)
		c.CommitOffsets("g", "t", 7)
		c.DeleteTopic("t")
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		third := c.ProduceBatches("t", 0, 0, 10)

		rejectsUndo(c, view.PathUndoTopic+"/t", "", http.StatusConflict, "--id")
		rejectsUndo(c, view.PathUndoTopic+"/t", fmt.Sprintf(`{"topic_id":%q}`, firstID), http.StatusConflict, "--as")
		rejectsUndo(c, view.PathUndoTopic+"/t", fmt.Sprintf(`{"topic_id":%q,"as":"a b"}`, firstID), http.StatusBadRequest, "a b")
		rejectsUndo(c, view.PathUndoTopic+"/other", "", http.StatusNotFound, "undo list")
		c.UndoTopic("t", fmt.Sprintf(`{"topic_id":%q,"as":"first"}`, firstID))
		c.ExpectOffset("g", "first", 490)
		if id := testbed.Try(c.Admin().ListTopics(c.Ctx(), "first")).OrFail(t)["first"].ID; kafka.TopicID(id).String() != firstID {
			t.Errorf("the topic has id %s, want %s", id, firstID)
		}
		c.ExpectSetting("first", "max.message.bytes", "77777", 1)
		expectWholeAgain(c, "first", first)
		c.UndoTopic("t", `{"as":"second"}`)
		c.ExpectOffset("g", "second", 7)
		expectWholeAgain(c, "second", second)
		c.ExpectOffset("g", "t", -1)
		expectWholeAgain(c, "t", third)
	})
}

func rejectsUndo(c *testbed.Cluster, path, document string, want int, words string) {
	c.Helper()
	if status, body := c.HTTP(4, http.MethodPost, path, document); status != want || !strings.Contains(body, words) {
		c.Fatalf("%s with %s: %d %s, want %d and %q", path, document, status, body, want, words)
	}
}

// expectWholeAgain checks that a topic has exactly these records, also after more were written and on every replica.
func expectWholeAgain(c *testbed.Cluster, topic string, sent []*kgo.Record) {
	c.Helper()
	for _, record := range sent {
		record.Topic = topic
	}
	next := max(int64(len(sent)), c.CeilingOf(topic))
	added := c.ProduceBatches(topic, 0, len(sent), 40)
	testbed.ExpectEqual(c.T, "offset of the first new record", added[0].Offset, next)
	testbed.ExpectSame(c.T, c.ReadAll(topic, 0), slices.Concat(sent, added))
	c.Within(time.Minute, "all replicas are in sync", func() bool {
		p := c.Partition(topic)
		return len(p.ISR) == len(p.Replicas)
	})
}
