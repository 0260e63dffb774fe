package reader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/checkpoint"
)

const (
	// DefaultPinLease is the default for --lease: how long a pin protects objects from deletion if the command neither
	// renews nor releases it.
	DefaultPinLease = 6 * time.Hour
	// renewalsPerLease is how often a pin is renewed during its lease, so that it survives failed renewals.
	renewalsPerLease = 4
	// renewalRetry is the longest wait after a failed renewal.
	renewalRetry = time.Minute
	// renewalTimeout limits how long a renewal can delay a read.
	renewalTimeout = 15 * time.Second
)

// ErrPinExpired means that a pin has expired or was removed, so its objects may be deleted.
var ErrPinExpired = errors.New("the pin has expired or was removed")

// Pin keeps a topic's remote segments from being deleted while a command reads them. It is not safe for concurrent use.
type Pin struct {
	// Held is the broker's response, or nil without a pin. An export stores it in its plan, and sets it from there.
	Held *view.Pin
	// RenewAt is when the pin is next renewed; zero for a pin that another process took.
	RenewAt time.Time
	// Server returns the cluster's HTTP API.
	Server func() (*cli.HTTPFlag, error)
	Note   func(format string, args ...any)

	failed bool // the last renewal has
}

// Take asks for a pin. The caller must release any earlier one first.
func (p *Pin) Take(ctx context.Context, request view.PinRequest) error {
	server, err := p.Server()
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	// Wait for the response even after an interrupt, because releasing the pin needs its id.
	held := &view.Pin{}
	if err := server.Send(context.WithoutCancel(ctx), view.PathPins, request, held); err != nil {
		return err
	}
	p.Held = held
	p.RenewAt = time.Now().Add(p.interval())
	return nil
}

func (p *Pin) interval() time.Duration {
	return time.Duration(max(p.Held.LeaseMs, 1)) * time.Millisecond / renewalsPerLease
}

// Patience returns how long a reader may wait between calls of Renew. There must be a pin.
func (p *Pin) Patience() time.Duration { return min(p.interval(), renewalRetry) }

// Renew renews the lease if a quarter of it has passed, and otherwise returns at once. Call it only on progress,
// because a pin delays erasures. Its only error is ErrPinExpired. After any other failure the pin still holds, so it
// prints a warning, and a later call tries again.
func (p *Pin) Renew(ctx context.Context) error {
	now := time.Now()
	if p.Held == nil || now.Before(p.RenewAt) {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	server, err := p.Server()
	if err == nil {
		err = server.Post(limited, fmt.Sprintf("%s/%s?lease.ms=%d", view.PathPins, p.Held.ID, p.Held.LeaseMs),
			&view.PinStatus{})
	}
	switch {
	case err == nil:
		p.RenewAt, p.failed = now.Add(p.interval()), false
	case errors.As(err, new(httpapi.NotFoundError)):
		return ErrPinExpired
	case ctx.Err() == nil:
		if !p.failed {
			p.Note("failed to renew the pin, and will try again: %s", cli.ErrorLine(ctx, err))
		}
		p.RenewAt, p.failed = time.Now().Add(p.Patience()), true
	}
	return nil
}

// Release ends the pin, if there is one. It works even after an interrupt.
func (p *Pin) Release(ctx context.Context) {
	if p.Held == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.InterruptGrace)
	defer cancel()
	server, err := p.Server()
	if err == nil {
		err = server.Delete(ctx, view.PathPins+"/"+p.Held.ID, &view.PinStatus{})
	}
	p.Held, p.RenewAt = nil, (time.Time{})
	if err != nil && !errors.As(err, new(httpapi.NotFoundError)) {
		p.Note("failed to release the pin; the broker keeps the objects until the lease expires: %s",
			cli.ErrorLine(ctx, err))
	}
}

// Open returns the snapshot of the pinned objects, and the URL of their store. store is the value of --from-bucket.
func (p *Pin) Open(store string) (snapshot *bulk.Snapshot, url string, err error) {
	if snapshot, err = PinnedSnapshot(p.Held); err != nil {
		return nil, "", fmt.Errorf("parse the pin: %w", err)
	}
	if store == "" || store == StoreOfBroker {
		store = storeurl.Stored(p.Held.Store)
	}
	if store == "" {
		return nil, "", errors.New("the broker did not report its object store: use --from-bucket URL")
	}
	return snapshot, store, nil
}

// PinnedSnapshot converts a broker's pin response to a snapshot.
func PinnedSnapshot(pin *view.Pin) (*bulk.Snapshot, error) {
	snapshot := &bulk.Snapshot{Topic: pin.Topic, Index: pin.Index}
	var err error
	if snapshot.ClusterID, err = checkpoint.ParseClusterID(pin.ClusterID); err != nil {
		return nil, err
	}
	if snapshot.Pin, err = checkpoint.ParseClusterID(pin.ID); err != nil {
		return nil, err
	}
	if snapshot.TopicID, err = kafka.ParseUUID(pin.TopicID); err != nil {
		return nil, err
	}
	for _, text := range pin.Origins {
		origin, err := checkpoint.ParseClusterID(text)
		if err != nil {
			return nil, err
		}
		snapshot.Origins = append(snapshot.Origins, origin)
	}
	for i := range pin.Partitions {
		p := &pin.Partitions[i]
		items, err := command.ParseItems(p.Items)
		if err != nil {
			return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
		}
		snapshot.Partitions = append(snapshot.Partitions, bulk.Partition{
			Partition: p.Partition, Start: p.Start, End: p.End, Items: items,
		})
	}
	return snapshot, nil
}
