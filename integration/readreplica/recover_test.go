//go:build integration

package readreplica

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
)

// asOnlyVoter returns the settings that make a node the only voter.
func asOnlyVoter(id string) []string {
	return []string{
		"process.roles=broker,controller", "controller.quorum.voters=" + id + "@r" + id + ":9093",
		"listeners=PLAINTEXT://r" + id + ":9092,CONTROLLER://r" + id + ":9093",
	}
}

// voterAndBroker starts the only voter 1 and the broker 2, which share a bucket of their own.
func (w *world) voterAndBroker() (voter, broker *host) {
	bucket := objectstore.NewMemory()
	member := func(id string) *host {
		return w.newHost("r"+id, bucket, "node.id="+id, "controller.quorum.voters=1@r1:9093", "process.roles=broker",
			"controller.listener.names=CONTROLLER", "firn.object.store=s3://own",
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT")
	}
	voter, broker = member("1"), member("2")
	voter.Settings = append(voter.Settings, asOnlyVoter("1")...)
	return voter.start(), broker.start()
}

// values returns the records of a topic without their offsets, which have gaps after a restore or a recovery.
func (h *host) values(topic string) string {
	return regexp.MustCompile(`\d+:`).ReplaceAllString(h.Read(topic), "")
}

func TestMissedDetachKeepsTheTieredTopicThatTookTheName(t *testing.T) {
	for _, name := range []string{"a_b", "a.b"} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				w.source.create("a_b", 1)
				w.source.Write("a_b", 0, "attached")
				w.orders("a")
				settle()
				voter, survivor := w.voterAndBroker()
				status, err := voter.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
				w.Must(err)
				settle()
				w.Equal("attached topics", survivor.Topics(), "[a_b orders]")
				survivor.Stop()
				w.Must(voter.attachments().Detach(w.Ctx(), status.Cluster))
				settle()
				voter.Create(name, 1, "firn.remote.roll.ms=1000", "remote.storage.enable=true")
				voter.Write(name, 0, "own")
				settle()
				created, _ := voter.Image().Topic(name)
				w.Equal("the new topic has remote segments", created.HasRemoteSegments(), true)
				voter.Crash(machine.LoseNothing)

				survivor.Settings = append(survivor.Settings, asOnlyVoter("2")...)
				config, dependencies := survivor.Setup()
				options := firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}}
				report, err := firn.Recover(w.Ctx(), config, dependencies, options)
				w.Must(err)
				survivor.start()
				settle()
				if _, found := survivor.Image().TopicByID(created.ID); !found {
					w.Fatalf("the tiered topic %s is missing, and the warnings are %q", name, report.Warnings)
				}
				survivor.Write(name, 0, "later")
				w.source.Write("a_b", 0, "more")
				w.upload("b")
				w.Equal("topics", survivor.Topics(), []string{name})
				w.Equal("records of the tiered topic", survivor.values(name), "own later")
				w.Equal("attachments", len(survivor.Image().Attachments()), 0)
				w.Equal("records in the source's bucket", w.replica().Read("a_b"), "0:attached 1:more")
			})
		})
	}
}

// The restored topic has the name and the id of the attached one.
//
// Quorum recovery and a detach that only lost nodes had: the source stays detached if a checkpoint shows that.
func TestMissedDetachKeepsTheTopicThatWasRestoredFromTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		member := func(id string) *host {
			h := w.newNeighbour("r" + id)
			h.Settings = append(h.Settings, "node.id="+id, "controller.quorum.voters=1@r1:9093", "process.roles=broker",
				"controller.listener.names=CONTROLLER",
				"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT")
			return h
		}
		voter, survivor, old := member("1"), member("2"), w.source.Image().ClusterID
		voter.Settings = append(voter.Settings, asOnlyVoter("1")...)
		_, err := voter.start().attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Must(err)
		survivor.start()
		settle()
		w.Equal("attached topics", survivor.Topics(), "[orders]")
		survivor.Stop()
		w.source.Stop()
		w.Must(voter.attachments().Detach(w.Ctx(), old.Hex()), voter.restoreTopic(old, "orders"))
		voter.start().Write("orders", 0, "b")
		settle()
		w.Equal("the new record is uploaded", voter.partition().Tier.End > 1, true)
		voter.Crash(machine.LoseNothing)

		survivor.Settings = append(survivor.Settings, asOnlyVoter("2")...)
		config, dependencies := survivor.Setup()
		_, err = firn.Recover(w.Ctx(), config, dependencies, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})
		w.Must(err)
		survivor.start()
		settle()
		w.Equal("topics", survivor.Topics(), "[orders]")
		topic, _ := survivor.Image().TopicInfo("orders")
		w.Equal("attached", topic.Attached(), false)
		survivor.Write("orders", 0, "c")
		settle()
		survivor.Stop()
		survivor.start()
		settle()
		w.Equal("records", survivor.values("orders"), "a b c")
	})
}

func TestMissedAttachmentAndSettingOfAnAttachedTopicAreKept(t *testing.T) {
	for _, known := range []bool{false, true} {
		t.Run(fmt.Sprint("known=", known), func(t *testing.T) {
			run(t, func(w *world) {
				w.orders("a")
				voter, survivor := w.voterAndBroker()
				settle()
				if !known {
					survivor.Stop()
				}
				_, err := voter.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
				w.Must(err)
				settle()
				if known {
					survivor.Stop()
				}
				w.Must(voter.Alter("orders", "firn.export.interval.ms", "90000"))
				time.Sleep(2 * time.Minute)
				voter.Crash(machine.LoseNothing)
				survivor.Settings = append(survivor.Settings, asOnlyVoter("2")...)
				config, dependencies := survivor.Setup()
				options := firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}}
				_, err = firn.Recover(w.Ctx(), config, dependencies, options)
				w.Must(err)
				survivor.start()
				w.upload("b")
				w.Equal("records", survivor.Read("orders"), "0:a 1:b")
				topic, _ := survivor.Image().TopicInfo("orders")
				w.Equal("setting", topic.Configs["firn.export.interval.ms"], "90000")
			})
		})
	}
}
