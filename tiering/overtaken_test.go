package tiering_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/verify"
)

// Garbage collection looks for the object of a lapsed upload from the remote end at the time of its reservation.
func TestAnUploadThatTheLogStartOvertakesLeavesNoObject(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var b *broker
		var once sync.Once
		s := usual()
		s.step = func(name string) (err error) {
			if name == command.TypeReserveUploads.String() {
				once.Do(func() {
					_, err = b.meta.Propose(t.Context(), command.AdvanceStart{Partition: eventsID, LeaderEpoch: b.epoch(), Start: 5})
				})
			}
			return err
		}
		b = start(t, newDisks(t), s)
		b.produce(5, 1000)
		b.produce(5, 2000)
		b.seal()
		if tier := b.tierState(); tier.Start != 5 || tier.End != 10 {
			t.Errorf("the remote log is [%d, %d), want [5, 10)", tier.Start, tier.End)
		}
		b.sleep(time.Hour)
		if found := b.verified(verify.Listing); len(found.Findings) > 0 {
			t.Errorf("%+v", found.Findings)
		}
	})
}

// deletingMetadata has applied the deletion of every topic to its database, but not yet to its image.
type deletingMetadata struct{ *metastore.Store }

func (deletingMetadata) Items(kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	return nil, nil, nil
}

func TestARewriteFailsIfItsTopicIsBeingDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, whole := sunk(t, 1)
		r := rewrite.New(rewrite.Options{
			BrokerID: testBroker, ClusterID: testCluster, Bucket: b.bucket, Metadata: deletingMetadata{b.meta},
			Manifests: b.tier.Manifests(), FS: b.disks.files, Dir: "compaction", Deadline: time.Minute, Reservation: time.Hour,
		})
		must(t, r.Prepare())
		sink := get[*rewrite.Sink](t)(get[*rewrite.Log](t)(r.Log(eventsID)).Replace(0, 5))
		defer sink.Abort()
		must(t, sink.Append(whole))
		if err := sink.Commit(); !errors.Is(err, storage.ErrSegmentsChanged) {
			t.Errorf("got %v, want %v", err, storage.ErrSegmentsChanged)
		}
	})
}

// isolatedMetadata is that of a broker that cannot reach the controller.
type isolatedMetadata struct{ *metastore.Store }

func (isolatedMetadata) WaitReady(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAMissingObjectIsDamageOnlyIfTheLogStillNeedsIt(t *testing.T) {
	current := func(s *metastore.Store) rewrite.Metadata { return s }
	isolated := func(s *metastore.Store) rewrite.Metadata { return isolatedMetadata{s} }
	for _, c := range []struct {
		name      string
		meanwhile func(b *broker)
		metadata  func(*metastore.Store) rewrite.Metadata
		want      error // nil: damage
	}{
		{"nothing has changed", func(*broker) {}, current, nil},
		{"a new leader epoch", func(b *broker) { b.propose(bump) }, current, storage.ErrSegmentsChanged},
		{"retention", func(b *broker) {
			must(b.t, b.tier.AdvanceStart(b.t.Context(), eventsID, 5))
		}, current, storage.ErrSegmentsChanged},
		{"the controller is unreachable", func(*broker) {}, isolated, context.DeadlineExceeded},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b, _ := sunk(t, 1)
				options := rewrite.Options{
					BrokerID: testBroker, ClusterID: testCluster, Bucket: b.bucket, Metadata: c.metadata(b.meta),
					Manifests: b.tier.Manifests(),
				}
				log := get[*rewrite.Log](t)(rewrite.New(options).Log(eventsID))
				source := get[*rewrite.Source](t)(log.Open(0))
				c.meanwhile(b)
				must(t, b.bucket.Delete(t.Context(), ofKind(b.keys(), "/seg/")...))
				_, nextErr := source.Next()
				_, openErr := log.Open(0)
				for _, err := range []error{nextErr, openErr} {
					retriable := errors.Is(err, kafka.KafkaStorageError)
					if err == nil || retriable != (c.want != nil) || retriable && !errors.Is(err, c.want) {
						t.Errorf("got %v (retriable: %t), want %v", err, retriable, c.want)
					}
				}
			})
		})
	}
}
