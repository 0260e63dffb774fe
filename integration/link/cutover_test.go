//go:build integration

package link

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

func (w *world) expectWarning(result link.Promotion, text string) {
	w.Helper()
	if !strings.Contains(fmt.Sprint(result.Warnings), text) {
		w.Errorf("the warnings %q lack %q", result.Warnings, text)
	}
}

func TestExistingTopicsAreLinkedIfComparingThemOutlastsAPoll(t *testing.T) {
	run(t, func(w *world) {
		for topic := range strings.FieldsSeq("a b c d e f g") {
			w.source.Create(topic, 1)
			w.source.Write(topic, 0, "x")
		}
		w.link()
		w.promote()
		w.source, w.target = w.target, w.source
		rewrite(w, func(request *kmsg.FetchRequest, _ *kmsg.FetchResponse) {
			if request.MaxBytes == 1 {
				time.Sleep(11 * time.Second)
			}
		})
		_, err := w.target.links().Create(w.Context(), image.Link{Name: "old", Bootstrap: w.source.Seeds})
		w.Must(err)
		w.Eventually("linked topics", func() any { return len(w.target.Image().LinkTopics("old")) }, 7)
	})
}

func TestAnExistingTopicWhoseSettingsAreHiddenGetsUnlimitedRetention(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_incomplete")
		rewrite(w, func(_ *kmsg.DescribeConfigsRequest, response *kmsg.DescribeConfigsResponse) {
			for i := range response.Resources {
				response.Resources[i].ErrorCode, response.Resources[i].Configs = kerr.TopicAuthorizationFailed.Code, nil
			}
		})
		w.target.Create("a", 1)
		w.linkTwo()
		w.awaitOverrides("a", "retention.bytes=-1 retention.ms=-1")
	})
}

func TestAPausedTopicIsNotPromotedWithOutdatedSettings(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		w.pauseLink()
		w.Must(w.source.Alter("a", "retention.ms", "-1"))
		w.promoteFails("the settings of topic a have changed at the source")
		w.Must(w.resumeLink(link.Change{}, "a"))
		w.promote()
		w.awaitOverrides("a", "retention.ms=-1")
	})
}

func TestAPausedLinkIsNotPromotedWithoutATopicThatBothSidesHave(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_topics_skipped")
		w.linkTwo()
		w.pauseLink()
		w.source.Create("c", 1)
		w.source.Write("c", 0, "x")
		w.target.Create("c", 1)
		w.promoteFails("topic c is not copied yet")
		w.expectWarning(w.forcePromotion(), "topic c was not copied")
		time.Sleep(10 * time.Second)
		w.Equal("skipped topics after the promotion", len(w.status().Skipped), 1)
	})
}

func TestAPromotionNamesARecreatedTopicWhoseCopyWasDeleted(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		w.source.DeleteTopic("a")
		w.target.DeleteTopic("a")
		w.source.Create("a", 1)
		w.expectWarning(w.promote(), "topic a was not copied")
	})
}

func TestPromoteNowListsTheLagFromBeforeAPause(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		rewrite(w, func(_ *kmsg.FetchRequest, response *kmsg.FetchResponse) {
			time.Sleep(100 * time.Millisecond)
			for _, topic := range response.Topics {
				topic.Partitions[0].RecordBatches = nil
			}
		})
		w.source.Write("a", 0, "y z")
		time.Sleep(2 * time.Second)
		defer w.cut()()
		w.pauseLink()
		missing := w.forcePromotion().Missing
		w.Equal("incomplete partitions", len(missing), 1)
		w.Equal("missing offsets", []any{missing[0].Start, missing[0].End}, "[1 3]")
	})
}

func TestPromoteNowDoesNotCommitByTheMarkerOfALaterTransaction(t *testing.T) {
	for name, loseAbort := range map[string]func(*world){
		"compaction": func(w *world) {
			rewrite(w, func(_ *kmsg.FetchRequest, response *kmsg.FetchResponse) {
				p := &response.Topics[0].Partitions[0]
				_, p.RecordBatches, _ = record.Next(p.RecordBatches)
			})
		},
		"unclean election": func(w *world) {
			rewrite(w, func(_ *kmsg.OffsetForLeaderEpochRequest, response *kmsg.OffsetForLeaderEpochResponse) {
				response.Topics[0].Partitions[0].EndOffset = 1
			})
			rewrite(w, func(_ *kmsg.FetchRequest, response *kmsg.FetchResponse) {
				p := &response.Topics[0].Partitions[0]
				_, p.RecordBatches, _ = record.Next(p.RecordBatches)
				for batch, rest, err := record.Next(p.RecordBatches); err == nil; batch, rest, err = record.Next(rest) {
					batch.SetBaseOffset(batch.BaseOffset() - 1)
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				w.linkTwo()
				producer := w.source.begin("t", "a", "aborted")
				w.awaitCopied("a")
				w.pauseLink()
				w.Must(producer.EndTransaction(w.Ctx(), kgo.TryAbort), producer.BeginTransaction(),
					w.Send(producer, "a", 0, "later"), producer.EndTransaction(w.Ctx(), kgo.TryCommit))
				time.Sleep(10 * time.Second)
				loseAbort(w)
				w.forcePromotion()
				w.Equal("records", w.target.Read("a", readCommitted), "0:x")
			})
		})
	}
}

func TestAProducerThatRecreatesAPromotedTopicAtTheSourceIsReported(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_source_written")
		w.linkTwo()
		w.promote()
		w.source.DeleteTopic("a")
		w.source.Create("a", 1)
		w.source.Write("a", 0, "y")
		time.Sleep(10 * time.Second)
		w.Equal("written", w.status().Topics[0].WrittenAtSource, 1)
	})
}

func TestALinkTakesNewTopicsAgainOnceAllItsTopicsAreResumed(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		w.promote()
		w.Must(w.resumeLink(link.Change{}, "a"))
		w.Equal("promoted with one open topic", w.status().Link.Promoted, true)
		w.Must(w.resumeLink(link.Change{}, "b"))
		w.source.Create("c", 1)
		w.awaitStates("a=following b=following c=following")
	})
}

func TestATopicThatCannotBeReplacedOrCutBackStaysOpen(t *testing.T) {
	runWith(t, layout{target: []string{withBucket, "delete.topic.enable=false"}}, func(w *world) {
		w.linkTwo()
		w.promote()
		w.Rejected(w.resumeLink(link.Change{CopyAnew: true}, "a"), kafka.PolicyViolation, "delete.topic.enable")

		keys, _, err := keylist.Read(strings.NewReader("x\n"), keylist.Text, nil)
		w.Must(err)
		_, err = w.target.Inspect().Eraser().Start(w.Ctx(), erase.Request{Topic: "b", List: keys})
		w.Must(err)
		w.target.Write("b", 0, "own")
		w.Rejected(w.resumeLink(link.Change{Discard: true}, "b"), kafka.PolicyViolation, "erasure")
		w.Equal("open", []bool{w.storedState("a", image.LinkOpen), w.storedState("b", image.LinkOpen)}, "[true true]")
	})
}

func TestPromoteNowSkipsTheIDsOfSchemasThatWereLost(t *testing.T) {
	runWith(t, layout{
		source: []string{"firn.registry.listener=source1:8081"}, target: []string{"firn.registry.listener=target1:8081"},
	}, func(w *world) {
		register := func(c *cluster, kind string) string {
			client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: w.Dial}}
			response, err := client.Post("http://"+c.Name+":8081/subjects/"+kind+"/versions", "application/json",
				strings.NewReader(`{"schema":"\"`+kind+`\""}`))
			w.Must(err)
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			var result struct{ ID int }
			w.Must(err, json.Unmarshal(text, &result))
			if result.ID == 0 {
				return string(text)
			}
			return strconv.Itoa(result.ID)
		}
		w.Equal("the copied id", register(w.source, "int"), 1)
		w.link()
		w.awaitCopied("_schemas")
		w.pauseLink()
		w.Equal("the lost id", register(w.source, "long"), 2)
		w.forcePromotion()
		w.Equal("new ids", register(w.target, "string")+" "+register(w.target, "bytes"), "10002 10003")
	})
}
