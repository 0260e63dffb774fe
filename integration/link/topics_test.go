//go:build integration

package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

func (w *world) awaitOverrides(name, want string) {
	w.Helper()
	w.Eventually("the overrides of "+name, func() any {
		topic, _ := w.target.live().Image().TopicInfo(name)
		return topic.Configs
	}, "map["+strings.ReplaceAll(want, "=", ":")+"]")
}

func TestNewTopicsPartitionsAndSettingsFollow(t *testing.T) {
	runWith(t, layout{source: []string{"log.retention.hours=1000"}}, func(w *world) {
		w.link()
		w.source.Create("a", 1, "segment.ms=7000000", "firn.undo.ms=0")
		w.awaitOverrides("a", "retention.ms=3600000000 segment.ms=7000000")
		added, err := w.target.Admin().CreatePartitions(w.Ctx(), 1, "a")
		w.Equal("partitions added here", []any{err, added.Error()}, []any{nil, kerr.PolicyViolation})
		_, err = w.source.Admin().CreatePartitions(w.Ctx(), 1, "a")
		w.Must(err, w.target.Alter("a", "retention.ms", "-1"), w.source.Alter("a", "retention.ms", "9000000"),
			w.source.Alter("a", "segment.ms", "8000000"))
		w.source.Write("a", 1, "x")
		w.source.Create("b", 1)
		w.Equal("promoted without waiting for a poll", w.promote().Topics, "[a b]")
		w.awaitOverrides("a", "retention.ms=-1 segment.ms=8000000")
		w.Equal("records", w.target.Read("a"), "0:x")
	})
}

func TestATopicWhoseSettingsAreHiddenGetsUnlimitedRetention(t *testing.T) {
	run(t, func(w *world) {
		allow := rewrite(w, func(_ *kmsg.DescribeConfigsRequest, response *kmsg.DescribeConfigsResponse) {
			for i := range response.Resources {
				response.Resources[i].ErrorCode, response.Resources[i].Configs = kerr.TopicAuthorizationFailed.Code, nil
			}
		})
		w.linkTwo()
		w.awaitOverrides("a", "retention.bytes=-1 retention.ms=-1")
		w.Equal("warning", strings.Contains(fmt.Sprint(w.status().Warnings), "lacks DescribeConfigs"), true)
		allow()
		w.awaitOverrides("a", "")
	})
}

func TestASourceTopicThatIsDeletedOrRecreatedStopsItsCopy(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		w.source.DeleteTopic("a")
		w.source.DeleteTopic("b")
		w.source.Create("b", 1)
		w.source.Write("b", 0, "p q")
		w.awaitStates("a=stopped b=stopped")
		w.Equal("stop", w.status().Topics[1].Stop, image.StopGone)
		w.promoteFails("source topic gone")
		w.Rejected(w.resumeLink(link.Change{}, "b"), kafka.PolicyViolation, "another topic of that name")
		w.Rejected(w.resumeLink(link.Change{CopyAnew: true}), kafka.PolicyViolation, "the source has no such topic")
		w.Equal("the copies", w.target.Read("a")+" "+w.target.Read("b"), "0:x 0:x")
		w.Must(w.resumeLink(link.Change{CopyAnew: true}, "b"))
		w.awaitCopied("b")
		w.forcePromotion("a")
		w.awaitStates("a=open b=following")
	})
}

func TestOnlyTheBrokersInternalTopicsAreLeftOut(t *testing.T) {
	run(t, func(w *world) {
		for _, topic := range []string{"_schemas", "connect-offsets", "tmp1"} {
			w.source.Create(topic, 1, "cleanup.policy=compact")
		}
		w.source.begin("t", "tmp1", "x")
		w.source.Commit("g", "tmp1", 0, 0)
		w.link(func(l *image.Link) { l.Exclude = "tmp.*" })
		w.awaitStates("_schemas=following connect-offsets=following")
		w.Equal("skipped", w.status().Skipped, "[]")
	})
}

func TestRingsAndLinksToOneselfAreRejectedAndChainsAreOptional(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_topics_skipped")
		w.linkTwo()
		next := image.Link{Name: "next", Bootstrap: w.target.Seeds}
		_, err := w.target.links().Create(w.Ctx(), next)
		w.Rejected(err, kafka.InvalidRequest, "this cluster")
		_, err = w.source.links().Create(w.Ctx(), next)
		w.Rejected(err, kafka.PolicyViolation, "ring")

		third := w.newCluster("third", 1, objectstore.NewMemory()).start()
		status, err := third.links().Create(w.Ctx(), next)
		w.Equal("without --chain", []any{len(status.Topics), len(status.Skipped), err}, "[0 2 <nil>]")
		next.Name, next.Chain = "chain", true
		_, err = third.links().Create(w.Ctx(), next)
		w.Must(err)
		w.Equal("records", third.Read("a"), "0:x")
		_, err = w.source.links().Create(w.Ctx(), image.Link{Name: "ring", Bootstrap: third.Seeds, Chain: true})
		w.Must(err)
		w.source.Write("a", 0, "y") // the original stays writable
	})
}

func TestATopicThatExistsHereIsLinkedOnlyIfEmptyOrAPrefix(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_topics_skipped")
		for _, topic := range []string{"empty", "used"} {
			w.source.Create(topic, 2)
			w.source.Write(topic, 0, "x y")
			w.target.Create(topic, 1)
		}
		w.target.Write("used", 0, "own") // with the offset and leader epoch of x
		w.link()
		w.awaitCopied("empty")
		w.Equal("skipped", w.status().Skipped[0].Topic, "used")
		w.Equal("warnings", strings.Contains(fmt.Sprint(w.promote().Warnings), "topic used was not copied"), true)
		w.Equal("records", w.target.Read("used"), "0:own")

		w.target.Write("empty", 0, "z")
		w.source, w.target = w.target, w.source // the way back
		w.link()
		w.awaitCopied("empty")
		w.awaitStates("empty=following")
	})
}

func TestProducerIDsLeaveARangeThatTheSourceUses(t *testing.T) {
	run(t, func(w *world) {
		rangeOf := func(options ...kgo.Opt) int64 {
			id, _, err := w.target.Client(options...).ProducerID(w.Ctx())
			w.Must(err)
			return image.ProducerIDRange(id)
		}
		before := rangeOf(kgo.TransactionalID("t"))
		rewrite(w, func(_ *kmsg.DescribeProducersRequest, response *kmsg.DescribeProducersResponse) {
			response.Topics[0].Partitions[0].ActiveProducers[0].ProducerID = before<<32 + 1
		})
		w.linkTwo()
		w.Equal("a new producer has left the range", rangeOf() > before, true)
		w.Equal("a restarted transactional producer has too", rangeOf(kgo.TransactionalID("t")) > before, true)
	})
}

func TestDeletingALinkLeavesItsTopicsAsTheyAre(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		remove := func(want string) {
			left, err := w.target.links().Delete(w.Ctx(), "old")
			w.Must(err)
			w.Equal("read-only topics", left, want)
		}
		w.Must(w.target.Alter("a", "retention.ms", "1000"))
		remove("[a b]")
		w.source.Write("a", 0, "y")
		time.Sleep(10 * time.Second)
		w.Equal("records", w.target.Read("a"), "0:x")
		w.link()
		w.awaitCopied("a")
		w.promote("a")
		remove("[b]")
		w.forcePromotion()
		w.target.Write("b", 0, "z")
		w.Equal("records", w.target.Read("b"), "0:x 1:z")
	})
}

func TestADeletedCopyReturnsOnlyByUndoOrResume(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.linkTwo()
		for _, topic := range []string{"a", "b"} {
			w.target.DeleteTopic(topic)
			w.source.Write(topic, 0, "y")
		}
		time.Sleep(12 * time.Second)
		w.Equal("topics", w.target.Topics(), "[]")
		w.target.Post(view.PathUndoTopic+"/a", "{}")
		w.Must(w.resumeLink(link.Change{}, "b"))
		w.awaitCopied("a", "b")
		w.Equal("deleted names", w.status().Link.Deleted, "[]")
	})
}

// Link and restore: links come back paused, and groups keep their own offsets, also beyond the restored end of a linked
// topic.
func TestARestoreBringsLinksBackPaused(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.linkTwo()
		w.promote("b")
		w.target.Write("b", 0, "own")
		producer := w.source.begin("t", "a", "y")
		w.Must(w.target.Alter("a", "firn.remote.roll.ms", "1000"), w.target.Alter("b", "firn.remote.roll.ms", "1000"))
		time.Sleep(10 * time.Second)
		// The bucket gets the transaction's record, but not its marker.
		w.Must(w.target.Alter("a", "firn.remote.roll.ms", "3600000"), producer.EndTransaction(w.Ctx(), kgo.TryCommit))
		time.Sleep(10 * time.Second)
		lost := w.target.Image().ClusterID
		w.target.Crash(machine.LoseNothing)
		w.source.Write("a", 0, "z")

		w.target = w.newCluster("restored", 1, w.target.bucket, withBucket)
		w.target.Restore(lost)
		w.awaitStates("a=paused b=open")
		w.Equal("the range of producer ids is the source's",
			image.ProducerIDRange(w.target.Image().NextProducerID) == image.ProducerIDRange(w.source.Image().NextProducerID), false)
		w.Must(w.resumeLink(link.Change{}))
		w.awaitCopied("a")
		w.Equal("records", w.target.Read("a", readCommitted)+", "+w.target.Read("b"), "0:x 1:y 3:z, 0:x 1:own")
	})
}

func TestInvalidLinksAreRejected(t *testing.T) {
	run(t, func(w *world) {
		for text, spec := range map[string]image.Link{
			"name":         {Name: "../old"},
			"--exclude":    {Name: "old", Exclude: "("},
			"--rate":       {Name: "old", Rate: -1},
			"object store": {Name: "old", Keep: true},
		} {
			spec.Bootstrap = w.source.Seeds
			_, err := w.target.links().Create(w.Ctx(), spec)
			w.Rejected(err, kafka.InvalidRequest, text)
		}
		w.Rejected(w.resumeLink(link.Change{}), kafka.ResourceNotFound, "does not exist")
	})
}
