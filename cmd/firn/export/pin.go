package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// takePin pins the topic's remote segments, starting at each partition's offset in from, so that they can be read
// directly from the bucket. It pins nothing with --no-broker or --from-brokers, or if none of those offsets is
// uploaded. If pinning fails, the export may fall back to the brokers (see doWithoutBucket).
func (s *session) takePin(from map[int32]int64) error {
	if s.client == nil || s.flags.fromBrokers {
		return nil
	}
	s.source.Use(nil, nil)
	request := view.PinRequest{Topic: s.topic, LeaseMs: s.flags.lease.Milliseconds()}
	uploaded := cli.ListTopicOffsets(s.client, []string{s.topic}).LastTiered
	for partition := range int32(s.partitions) {
		first, wanted := from[partition]
		if last := uploaded.Of(s.topic, partition); wanted && last != nil && *last >= first {
			request.Partitions = append(request.Partitions, view.PinRange{Partition: partition, From: first})
		}
	}
	if len(request.Partitions) == 0 {
		return nil
	}
	if err := s.findListener(); err != nil {
		return s.doWithoutBucket(err)
	}
	// Wait for the response even after an interrupt, because releasing the pin needs its id.
	const path = view.PathPins + view.ReadsAllFormats
	if err := s.flags.server.Send(context.WithoutCancel(s.ctx), path, request, &s.pin); err != nil {
		return s.doWithoutBucket(err)
	}
	s.renewAt = time.Now().Add(s.renewalInterval())
	if err := s.usePin(); err != nil {
		s.Release()
		return s.doWithoutBucket(err)
	}
	return nil
}

// Pin implements export.Topic.
func (s *session) Pin() json.RawMessage {
	if s.pin == nil {
		return nil
	}
	pin, _ := json.Marshal(s.pin) // cannot fail: the pin was decoded from JSON
	return pin
}

// Resume implements export.Topic. It checks that an uncommitted plan belongs to this topic, and prepares to read from
// the objects that were pinned for the plan.
func (s *session) Resume(ctx context.Context, plan *export.Plan) error {
	if plan.TopicID != s.topicID.Hex() && s.Table != nil {
		return fmt.Errorf("plan %d belongs to a different topic named %s: check -b", plan.Number, s.topic)
	}
	if plan.TopicID != s.topicID.Hex() && len(plan.Splits) > 0 {
		return fmt.Errorf("plan %d is not committed, and belongs to a different topic named %s: check -b; if that topic "+
			"was deleted, abandon the plan with `firn export commit --give-up %s`", plan.Number, s.topic,
			cli.ShellWord(s.destination.url.String()))
	}
	s.source.Window = plan.Layout.Window
	s.warnOfCompaction()
	if err := s.checkOwner(ctx); err != nil || s.client == nil {
		return err
	}
	if _, err := s.Work().Pin(ctx, plan, &s.pin); err != nil || s.flags.fromBrokers {
		return err
	}
	return s.doWithoutBucket(s.usePin())
}

func (s *session) usePin() error {
	if s.pin == nil {
		return nil
	}
	snapshot, err := consume.PinnedSnapshot(s.pin)
	if err != nil {
		return fmt.Errorf("parse the pin: %w", err)
	}
	store := s.flags.store
	if store == "" || store == consume.StoreOfBroker {
		store = s.pin.Store
	}
	switch {
	case snapshot.TopicID != s.topicID:
		return errors.New("--http and --brokers point to different clusters")
	case store == "":
		return errors.New("the broker did not report its object store: use --from-bucket URL")
	}
	if err := s.openBucket(store); err != nil {
		return err
	}
	s.source.Use(s.bucket, snapshot)
	return nil
}

func (s *session) openBucket(url string) (err error) {
	if s.bucket != nil {
		return nil
	}
	if s.bucket, err = open.ForCommand(s.ctx, url); err == nil {
		s.opened = append(s.opened, s.bucket)
	}
	return err
}

// doWithoutBucket turns a bucket failure into a warning, so that the export reads from the brokers. With --from-bucket,
// or after an interrupt, it returns the error instead.
func (s *session) doWithoutBucket(reason error) error {
	if reason == nil || s.flags.store != "" || s.ctx.Err() != nil {
		return reason
	}
	s.noteDetour(reason)
	return nil
}

func (s *session) noteDetour(reason error) {
	s.note("reading uploaded records through the brokers: %s", cli.ErrorLine(s.ctx, reason))
}

// Release implements export.Topic. It works even after an interrupt.
func (s *session) Release() {
	if s.pin == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), cli.InterruptGrace)
	defer cancel()
	err := s.findListener()
	if err == nil {
		err = s.flags.server.Delete(ctx, view.PathPins+"/"+s.pin.ID, &view.PinStatus{})
	}
	if s.pin, s.renewAt = nil, (time.Time{}); err != nil && !errors.As(err, new(httpapi.NotFoundError)) {
		s.note("failed to release the pin, which expires with its lease: %s", cli.ErrorLine(ctx, err))
	}
}

// findListener discovers the HTTP listener through the brokers, unless its address is configured.
func (s *session) findListener() (err error) {
	if s.flags.server.Named() {
		return nil
	}
	if s.client == nil {
		if s.client, err = s.flags.brokers.Connect(s.ctx); err != nil {
			return err
		}
	}
	return s.flags.server.Find(s.client)
}
