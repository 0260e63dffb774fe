//go:build integration

package repair

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// site is a single node whose topic t has two uploaded segments.
type site struct {
	*testbed.Host
	store *objectstore.Memory
}

func atSite(t *testing.T, body func(*site), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{store: objectstore.NewMemory()}
		s.Host = testbed.NewWorld(t).NewHost("first", s.store, append(settings, "firn.tier.roll.ms=1000")...)
		s.Start()
		s.Create("t", 1, "remote.storage.enable=true")
		s.upload("t", "a", "b")
		body(s)
	})
}

// upload makes a segment of each word.
func (s *site) upload(topic string, words ...string) {
	for _, word := range words {
		s.Write(topic, 0, word)
		time.Sleep(10 * time.Second)
	}
}

func (s *site) objects(suffix string) (found []objectstore.ObjectInfo) {
	s.Must(s.store.List(s.Ctx(), "", "", func(object objectstore.ObjectInfo) error {
		if strings.HasSuffix(object.Key, suffix) {
			found = append(found, object)
		}
		return nil
	}))
	return found
}

// loseShards deletes the matching shards of all checkpoints.
func (s *site) loseShards(matches func(*checkpoint.Shard) bool) {
	for _, object := range s.objects(".shard") {
		data := make([]byte, object.Size)
		testbed.Try(s.store.Get(s.Ctx(), object.Key, 0, data)).OrFail(s.T)
		if matches(testbed.Try(checkpoint.ParseObject(data)).OrFail(s.T).Shard) {
			s.Must(s.store.Delete(s.Ctx(), object.Key))
		}
	}
}

// lose replaces the node with an empty machine.
func (s *site) lose() {
	s.Crash(machine.LoseNothing)
	s.Host = s.NewHost(s.Name+"x", s.store, s.Settings...)
}

func (s *site) restore(options firn.RestoreOptions) (*firn.RestoreReport, error) {
	config, deps := s.Setup()
	return firn.Restore(s.Ctx(), config, deps, options)
}

func (s *site) verify() string {
	s.Post(view.PathVerify+"?depth=data", "")
	time.Sleep(5 * time.Second)
	_, text := s.HTTP("GET", view.PathVerify, "")
	return strings.Join(strings.Fields(text), "")
}

func TestCheckpointIsRepairedAfterAVerification(t *testing.T) {
	atSite(t, func(s *site) {
		s.loseShards(func(*checkpoint.Shard) bool { return true })
		testbed.ExpectWords(s.T, s.verify(), `"missing"`, ".shard")
		testbed.ExpectWords(s.T, s.verify(), `"findings":[]`)
		_, metrics := s.HTTP("GET", "/metrics", "")
		s.Equal("not counted", strings.Contains(metrics, "firn_tier_checkpoint_repairs_total 0"), false)
		s.lose()
		s.Restore(kafka.UUID{})
		s.Equal("records", s.words("t"), "a b")
	})
}

func TestCheckpointWithLostShardsIsRestored(t *testing.T) {
	holds := func(contents string) func(*checkpoint.Shard) bool {
		return func(s *checkpoint.Shard) bool { return s.Contents == contents }
	}
	for name, c := range map[string]struct {
		lost     func(*checkpoint.Shard) bool
		reported string
	}{
		"manifests":  {func(s *checkpoint.Shard) bool { return len(s.Partitions) > 0 }, "its manifest was lost"},
		"settings":   {func(s *checkpoint.Shard) bool { return len(s.Topics) > 0 }, "topic t has lost its settings"},
		"both":       {holds("topics"), "its manifest was lost"},
		"offsets":    {holds("offsets"), "__consumer_offsets-0, which are not restored"},
		"watermarks": {holds("watermarks"), "watermarks"},
		"deletions":  {holds("deleted topics"), "a second topic named t"},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.DeleteTopic("t")
				s.Create("t", 1, "remote.storage.enable=true")
				s.Commit("g", "t", 0, 0)
				s.upload("t", "c")
				s.lose()
				s.Restore(kafka.UUID{}) // so that the segments have two origins
				s.upload("t", "d", "e")
				s.lose()
				before := testbed.Try(s.restore(firn.RestoreOptions{DryRun: true})).OrFail(s.T).Topics[0].Partitions[0]
				s.loseShards(c.lost)

				_, err := s.restore(firn.RestoreOptions{})
				testbed.ExpectWords(s.T, fmt.Sprint(err), "--allow-damaged")
				for _, options := range []firn.RestoreOptions{{DryRun: true}, {AllowDamaged: true}} {
					report := testbed.Try(s.restore(options)).OrFail(s.T)
					testbed.ExpectWords(s.T, fmt.Sprint(report), c.reported)
					i := slices.IndexFunc(report.Topics, func(topic firn.RestoredTopic) bool { return topic.Name == "t" })
					s.Equal("offsets are reused", report.Topics[i].Partitions[0].NextOffset < before.NextOffset, false)
					s.Equal("complete until", report.CompleteUntil, "")
				}
				s.Start()
				s.upload("t", "f")
				time.Sleep(time.Minute)
				s.Equal("records", s.words("t"), "c d e f")
				testbed.ExpectWords(s.T, s.verify(), `"findings":[]`)
			})
		})
	}
}

func TestCheckpointWithALostShardCostsNoOtherPartition(t *testing.T) {
	atSite(t, func(s *site) {
		s.Create("wide", 20, "remote.storage.enable=true")
		s.upload("wide", "w")
		cluster := s.Image().ClusterID
		s.lose()
		for _, name := range testbed.Try(checkpoint.Read(s.Ctx(), s.store, cluster)).OrFail(s.T).Root.Shards() {
			data := make([]byte, name.Bytes)
			testbed.Try(s.store.Get(s.Ctx(), name.Key, 0, data)).OrFail(s.T)
			s.Must(s.store.Delete(s.Ctx(), name.Key))
			report := testbed.Try(s.restore(firn.RestoreOptions{DryRun: true, AllowDamaged: true})).OrFail(s.T)
			partitions, named, records := 0, 0, int64(0)
			for _, topic := range report.Topics {
				for _, p := range topic.Partitions {
					partitions, named, records = partitions+1, named+len(p.Damaged), records+p.End-p.Start
				}
			}
			own := len(testbed.Try(checkpoint.ParseObject(data)).OrFail(s.T).Shard.Partitions)
			s.Equal("partitions, named ones and records", []any{partitions, named, records}, []any{21, own, 3})
			s.Must(s.store.Put(s.Ctx(), name.Key, bytes.NewReader(data), name.Bytes, objectstore.PutOptions{}))
		}
	})
}

// words returns the values of a topic in alphabetical order.
func (s *site) words(topic string) string {
	words := regexp.MustCompile("[a-z]+").FindAllString(s.Read(topic), -1)
	slices.Sort(words)
	return strings.Join(words, " ")
}

func TestCheckpointWithoutALongManifestIsRestored(t *testing.T) {
	atSite(t, func(s *site) {
		const segments = 140 // some are in a sealed part of the manifest
		producer := s.Client()
		for range segments {
			s.Must(s.Send(producer, "t", 0, "c"))
			time.Sleep(3 * time.Second)
		}
		producer.Close()
		s.Equal("sealed parts", len(s.objects(".leaf")), 1)
		s.lose()
		s.loseShards(func(s *checkpoint.Shard) bool { return len(s.Partitions) > 0 })
		s.RestoreWith(firn.RestoreOptions{AllowDamaged: true})
		s.upload("t", "d")
		s.Equal("records", s.words("t"), "a b "+strings.Repeat("c ", segments)+"d")
		s.Equal("sealed parts, with the lost manifest's", len(s.objects(".leaf")), 2)
	})
}

func TestCheckpointWithALostManifestStillRewindsGroups(t *testing.T) {
	atSite(t, func(s *site) {
		s.Commit("g", "t", 0, 1)
		time.Sleep(10 * time.Second)
		then := time.Now()
		time.Sleep(10 * time.Second)
		s.Commit("g", "t", 0, 2)
		time.Sleep(10 * time.Second)
		s.lose()
		s.loseShards(func(s *checkpoint.Shard) bool { return len(s.Partitions) > 0 })
		options := firn.RestoreOptions{DryRun: true, AllowDamaged: true, RewindGroups: true, RewindTo: then}
		s.Equal("rewinds", testbed.Try(s.restore(options)).OrFail(s.T).Rewinds, "[{g t 0 2 1}]")
	})
}

func TestCheckpointWithoutDeletionsLeavesAnUntieredTopicItsName(t *testing.T) {
	atSite(t, func(s *site) {
		s.DeleteTopic("t")
		s.Create("t", 1, "remote.storage.enable=false")
		time.Sleep(10 * time.Second)
		s.lose()
		s.loseShards(func(s *checkpoint.Shard) bool { return s.Contents == "deleted topics" })
		s.RestoreWith(firn.RestoreOptions{AllowDamaged: true})
		s.Write("t", 0, "c")
		s.Equal("records", s.words("t"), "c")
	})
}
