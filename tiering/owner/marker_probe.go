package owner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/tiering/objectstore"
)

// A probe is a short-lived object with a random name. A broker sees it only if its store is the one that it was written
// to, however the two URLs are spelled. The marker cannot show that, because a copy of the bucket has it too.

const (
	// ProbeTimeout limits a broker's search for a probe.
	ProbeTimeout = 5 * time.Second
	// probesPerSecond limits a broker's requests to the store, because anyone who can connect may ask for a probe.
	probesPerSecond = 5
)

func probeKey(cluster, id kafka.UUID) string { return cluster.Hex() + "/probe-" + id.Hex() }

// WithProbe writes a probe for the brokers of a cluster, calls ask with its id, and deletes it.
func WithProbe(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, ask func(kafka.UUID) error) error {
	id := kafka.NewUUID()
	key := probeKey(cluster, id)
	// A probe that is left behind, as in a locked bucket, has no effect.
	defer func() { _ = bucket.Delete(ctx, key) }()
	if _, err := bucket.PutIfAbsent(ctx, key, []byte(id.Hex()+"\n")); err != nil {
		return fmt.Errorf("write %s: %w", key, err)
	}
	return ask(id)
}

// ProbeFinder returns the function with which a broker looks for a probe in its store.
func ProbeFinder(bucket objectstore.Bucket, cluster kafka.UUID) func(context.Context, kafka.UUID) tagged.Sighting {
	rate := limit.NewBytes(probesPerSecond)
	return func(ctx context.Context, id kafka.UUID) tagged.Sighting {
		ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
		defer cancel()
		_, err := rate.Spend(ctx, 1)
		if err == nil {
			_, err = bucket.Stat(ctx, probeKey(cluster, id))
		}
		switch {
		case err == nil:
			return tagged.ProbePresent
		case errors.Is(err, objectstore.ErrNotFound):
			return tagged.ProbeAbsent
		}
		return tagged.ProbeFailed
	}
}
