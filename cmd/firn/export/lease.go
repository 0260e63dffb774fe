package export

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/httpapi"
)

// ErrPinExpired means that a pin has expired or was removed, so its objects may be deleted.
var ErrPinExpired = errors.New("the pin has expired or was removed")

func (s *session) renewalInterval() time.Duration {
	return time.Duration(max(s.pin.LeaseMs, 1)) * time.Millisecond / consume.RenewalsPerLease
}

// renewPin renews the pin's lease if that is due. Its only error is ErrPinExpired. After any other failure the pin
// still holds, so it prints a warning, and a later call tries again.
func (s *session) renewPin(ctx context.Context) error {
	now := time.Now()
	if s.pin == nil || now.Before(s.renewAt) {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, httpTimeout)
	defer cancel()
	err := s.findListener()
	if err == nil {
		path := fmt.Sprintf("%s/%s?lease.ms=%d", view.PathPins, s.pin.ID, s.pin.LeaseMs)
		err = s.flags.server.Post(limited, path, &view.PinStatus{})
	}
	switch {
	case err == nil:
		s.renewAt, s.renewalFailed = now.Add(s.renewalInterval()), false
	case errors.As(err, new(httpapi.NotFoundError)):
		return ErrPinExpired
	case ctx.Err() == nil:
		if !s.renewalFailed {
			s.note("failed to renew the pin, and will try again: %s", cli.ErrorLine(ctx, err))
		}
		s.renewAt, s.renewalFailed = time.Now().Add(min(s.renewalInterval(), consume.RenewalRetry)), true
	}
	return nil
}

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
	err := s.renewPin(ctx)
	if err != nil {
		s.note("%s: objects that have since been replaced are read through the brokers, and records that retention has "+
			"deleted become gaps", err)
	}
	return s.pin != nil && err == nil
}

// keepPinWhileReading renews the pin only while the export makes progress, because a pin delays erasures.
func (s *session) keepPinWhileReading(ctx context.Context) {
	for before := int64(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(s.renewalInterval(), consume.RenewalRetry)):
		}
		read := s.source.BucketBytes.Load() + s.source.BrokerBytes.Load()
		if read != before && !s.keepPin(ctx) {
			return
		}
		before = read
	}
}
