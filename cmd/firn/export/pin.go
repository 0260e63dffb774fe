package export

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/table/export"
)

// Pin implements export.Topic.
func (s *session) Pin() json.RawMessage {
	if s.in.Pin.Held == nil {
		return nil
	}
	pin, _ := json.Marshal(s.in.Pin.Held) // cannot fail: the pin was decoded from JSON
	return pin
}

// Resume implements export.Topic. It checks that an uncommitted plan belongs to this topic, and prepares to read from
// the objects that were pinned for the plan.
func (s *session) Resume(ctx context.Context, plan *export.Plan) error {
	if plan.TopicID != s.in.TopicID.Hex() && s.Table != nil {
		return fmt.Errorf("plan %d belongs to a different topic named %s: check -b", plan.Number, s.in.Topic)
	}
	if plan.TopicID != s.in.TopicID.Hex() && len(plan.Splits) > 0 {
		return fmt.Errorf("plan %d is not committed, and belongs to a different topic named %s: check -b; if that topic "+
			"was deleted, abandon the plan with `firn export commit --give-up %s`", plan.Number, s.in.Topic,
			cli.ShellWord(s.destination.url.String()))
	}
	s.in.Batches.Window = plan.Layout.Window
	s.warnOfCompaction()
	if err := s.checkOwner(ctx); err != nil || s.in.Client == nil {
		return err
	}
	if _, err := s.Work().Pin(ctx, plan, &s.in.Pin.Held); err != nil {
		return err
	}
	return s.in.UsePin()
}

// Release implements export.Topic.
func (s *session) Release() { s.in.Pin.Release(s.ctx) }

// watchWriting reports the export's progress and renews its pin, until stop is called.
func (s *session) watchWriting() (stop func()) {
	var renewing sync.WaitGroup
	ctx, cancel := context.WithCancel(s.ctx)
	if s.keepPin(ctx) {
		renewing.Go(func() { s.keepPinWhileReading(ctx) })
	}
	stopProgress := s.watchProgress()
	return func() {
		cancel()
		renewing.Wait()
		stopProgress()
	}
}

// keepPin renews the pin if that is due, and reports whether there is still a pin to renew.
func (s *session) keepPin(ctx context.Context) bool {
	err := s.in.Pin.Renew(ctx)
	if err != nil {
		s.note("%s: objects that have since been replaced are read through the brokers, and records that retention has "+
			"deleted become gaps", err)
	}
	return s.in.Pin.Held != nil && err == nil
}

// keepPinWhileReading renews the pin only while the export makes progress, because a pin delays erasures.
func (s *session) keepPinWhileReading(ctx context.Context) {
	for before := int64(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(s.in.Pin.Patience()):
		}
		read := s.in.Batches.BucketBytes.Load() + s.in.Batches.BrokerBytes.Load()
		if read != before && !s.keepPin(ctx) {
			return
		}
		before = read
	}
}
