package reader

import (
	"context"
	"errors"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// Source reads the committed batches of one topic: its remote segments from the bucket, and the rest from the brokers.
// A command can have several.
type Source struct {
	source.Log
	source.Lineage
	// Batches is the Log, with its time window, its rate limit and its counters.
	Batches source.Topic
	Pin     Pin

	Ctx        context.Context    // ends with the command, or when the cluster stays unreachable
	Client     *cli.Session       // nil with --no-broker
	Bucket     *objectstore.Store // nil until it is needed
	Topic      string
	TopicID    kafka.TopicID
	ClusterID  kafka.UUID
	Partitions int
	Unread     Unread // what the result of Wanted lacks with --no-broker

	flags    *SourceFlags
	note     func(format string, args ...any)
	snapshot *bulk.Snapshot // set only with --no-broker
}

// NewSource returns a Source without a topic, which can already release a pin. note must be safe for concurrent use.
// The caller must close the Source.
func (f *SourceFlags) NewSource(note func(format string, args ...any)) *Source {
	s := &Source{Ctx: f.cmd.Context(), flags: f, note: note}
	s.Pin.Server, s.Pin.Note = s.Server, note
	return s
}

// Open connects, and looks up a topic. Calling it again starts over, because the client may have given up on an
// unreachable cluster, or the topic may have changed. That forgets the pin without releasing it.
func (s *Source) Open(topic string) (err error) {
	if s.Client != nil {
		s.Client.Close()
	}
	s.Ctx, s.Client, s.Pin.Held, s.Batches = s.flags.cmd.Context(), nil, nil, source.Topic{Detour: s.noteDetour}
	cli.LowerPriority(s.Ctx)
	s.Topic, s.Log = topic, &s.Batches
	if s.flags.NoBroker {
		return s.openCheckpoint()
	}
	if s.Client, err = s.flags.Brokers.Connect(s.Ctx); err != nil {
		return err
	}
	s.Ctx = s.Client.Ctx
	found, err := records.FindTopics(s.Ctx, s.Client.Admin, []string{topic})
	if err != nil {
		return err
	}
	cluster, err := s.Client.Admin.BrokerMetadata(s.Ctx)
	if err != nil {
		return err
	}
	// An id that is not a UUID, from a cluster other than firn, is ignored.
	s.ClusterID, _ = kafka.ParseUUID(cluster.Cluster)
	s.TopicID, s.Partitions = kafka.TopicID(found[topic].ID), len(found[topic].Partitions)
	s.Batches.Brokers = &source.Brokers{
		Client: s.Client.Client, Topic: topic, TopicID: s.TopicID, StallTimeout: s.flags.Brokers.UnreachableTimeout,
	}
	s.Lineage = s.Batches.Brokers
	return nil
}

func (s *Source) openCheckpoint() (err error) {
	if err := s.openBucket(s.flags.Store); err != nil {
		return err
	}
	if s.snapshot, s.Batches.Renew, err = Checkpoint(s.Ctx, s.Bucket, s.flags.Cluster, s.Topic, s.note); err != nil {
		return err
	}
	s.ClusterID, s.TopicID, s.Partitions = s.snapshot.ClusterID, s.snapshot.TopicID, len(s.snapshot.Partitions)
	s.Batches.Use(s.Bucket, s.snapshot)
	s.Lineage = source.Uploaded{Snapshot: s.snapshot}
	return nil
}

func (s *Source) openBucket(url string) (err error) {
	if s.Bucket == nil {
		s.Bucket, err = open.ForCommand(s.Ctx, url)
	}
	return err
}

// Close closes the connections. It does not release the pin, which a stored plan may still need.
func (s *Source) Close() {
	if s.Client != nil {
		s.Client.Close()
	}
	if s.Bucket != nil {
		_ = s.Bucket.Close() // it was only read
	}
}

// Server returns the cluster's HTTP API. It asks the brokers for the address, unless that is configured.
func (s *Source) Server() (_ *cli.HTTPFlag, err error) {
	if s.flags.Server.Named() {
		return s.flags.Server, nil
	}
	if s.Client == nil {
		if s.Client, err = s.flags.Brokers.Connect(s.Ctx); err != nil {
			return nil, err
		}
	}
	return s.flags.Server, s.flags.Server.Find(s.Client)
}

// TakePin pins the topic's remote segments, starting at each partition's offset in from, so that they can be read
// directly from the bucket. It pins nothing with --no-broker or --from-brokers, or if none of those offsets is
// uploaded. It must not be called during a read.
func (s *Source) TakePin(from map[int32]int64) error {
	if s.Client == nil || s.flags.FromBrokers {
		return nil
	}
	s.Batches.Use(nil, nil)
	request := view.PinRequest{Topic: s.Topic, LeaseMs: s.flags.Lease.Milliseconds()}
	uploaded := cli.ListTopicOffsets(s.Client, []string{s.Topic}).LastTiered
	for partition := range int32(s.Partitions) {
		first, wanted := from[partition]
		if last := uploaded.Of(s.Topic, partition); wanted && last != nil && *last >= first {
			request.Partitions = append(request.Partitions, view.PinRange{Partition: partition, From: first})
		}
	}
	if len(request.Partitions) == 0 {
		return nil
	}
	err := s.Pin.Take(s.Ctx, request)
	if err == nil {
		if err = s.usePin(); err != nil {
			s.Pin.Release(s.Ctx)
		}
	}
	return s.doWithoutBucket(err)
}

// Prepare replaces the pin with one for the given ranges, one for each partition, and lets reads skip the offsets that
// the topic's index rules out for a lookup. It must not be called during a read.
func (s *Source) Prepare(ranges []source.Range, lookup skip.Lookup) (note string, err error) {
	from := map[int32]int64{}
	for _, r := range ranges {
		if r.From < r.To {
			from[r.Partition] = r.From
		}
	}
	s.Pin.Release(s.Ctx)
	if err := s.TakePin(from); err != nil {
		return "", err
	}
	scope, err := s.Batches.Find(s.Ctx, lookup, ranges)
	return scope.Note(), err
}

// UsePin reads from the objects of a pin that an earlier run has taken, if there is one.
func (s *Source) UsePin() error {
	if s.Pin.Held == nil || s.flags.FromBrokers {
		return nil
	}
	return s.doWithoutBucket(s.usePin())
}

func (s *Source) usePin() error {
	snapshot, store, err := s.Pin.Open(s.flags.Store)
	if err == nil && snapshot.TopicID != s.TopicID {
		err = errors.New("--http and --brokers point to different clusters")
	}
	if err == nil {
		err = s.openBucket(store)
	}
	if err == nil {
		s.Batches.Use(s.Bucket, snapshot)
	}
	return err
}

// doWithoutBucket turns a bucket failure into a warning, so that the records come from the brokers. With --from-bucket,
// or after an interrupt, it returns the error instead.
func (s *Source) doWithoutBucket(reason error) error {
	if reason == nil || s.flags.Store != "" || s.Ctx.Err() != nil {
		return reason
	}
	s.noteDetour(reason)
	return nil
}

func (s *Source) noteDetour(reason error) {
	s.note("reading uploaded records through the brokers: %s", cli.ErrorLine(s.Ctx, reason))
}

// CompactionWarning returns a warning if the topic is compacted and the read ends in the past, because of the window,
// -o or --no-broker. Otherwise it returns "".
func (s *Source) CompactionWarning(window records.Window) string {
	switch {
	case s.Client == nil:
		return CheckpointWarning(s.snapshot)
	case EndsInThePast(s.flags.Offsets, window, time.Now()):
		return CompactionWarning(s.Client, s.Topic)
	}
	return ""
}
