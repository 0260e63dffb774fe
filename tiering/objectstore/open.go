package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/firnlog/firn/internal/storeurl"
)

// Open opens and probes the store that a URL names. It succeeds even if the store is unreachable: Run then repeats the
// probe, and operations fail with ErrUnavailable until the store responds. Any other failed request makes Open fail,
// unless deps.Reopen is set, because a store that worked before may only be full or behind a broken proxy. Even then,
// Open fails if the requests succeed but the probe rejects their results, as when the store ignores encryption.
func Open(ctx context.Context, connect Connect, text string, deps Dependencies) (*Store, error) {
	store, err := newStore(ctx, connect, text, Setup{Dependencies: deps})
	if err != nil {
		return nil, err
	}
	err = store.probe(ctx, store.newProbe(startTimeout))
	failure, fromStore := errors.AsType[*Error](err)
	switch {
	case err == nil:
		return store, nil
	case fromStore && errors.Is(err, ErrUnavailable) && !failure.NeedsOperator:
		deps.Logger.Error("failed to reach the object store, retrying", "err", err)
		return store, nil
	case fromStore && deps.Reopen && ctx.Err() == nil:
		deps.Logger.Error("object store is not usable, retrying", "err", err)
		return store, nil
	}
	return nil, errors.Join(err, store.Close())
}

// OpenForReading opens a store whose writes and deletions fail with ErrDenied. It requests one listing, and so fails
// for a wrong URL, missing permissions or an unreachable store.
func OpenForReading(ctx context.Context, connect Connect, text string, deps Dependencies) (*Store, error) {
	store, err := newStore(ctx, connect, text, Setup{Dependencies: deps, ReadOnly: true})
	if err != nil {
		return nil, err
	}
	store.Bucket = readOnly{store.Bucket, store.place}
	listed := store.Bucket
	if store.backend.Traits().MayListAll {
		listed = NewPrefixed(listed, "probe")
	}
	_, err = FirstKey(ctx, listed, "")
	if err = store.backend.Explain(err, "list the bucket and read its objects"); err != nil {
		return nil, errors.Join(fmt.Errorf("read the object store %s: %w", store.place, err), store.Close())
	}
	store.probed.Store(true)
	return store, nil
}

// OpenAsGuest opens a store for writing to a prefix that other programs read. The probe writes only under the
// sub-prefix own, where leftover objects do not disturb those readers. Unlike Open, it fails if the store is
// unreachable. A local store is not probed.
func OpenAsGuest(ctx context.Context, connect Connect, text, own string, deps Dependencies) (*Store, error) {
	store, err := OpenUnprobed(ctx, connect, text, deps)
	if err != nil || store.backend.Traits().Local {
		return store, err
	}
	p := store.newProbe(startTimeout)
	p.Bucket, p.Prefix, p.Guest = NewPrefixed(p.Bucket, own), path.Join(p.Prefix, own), true
	if err := store.probe(ctx, p); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return store, nil
}

// OpenUnprobed opens a store without sending it a request. It is for credentials that may not allow what the probe
// does, such as listing the bucket.
func OpenUnprobed(ctx context.Context, connect Connect, text string, deps Dependencies) (*Store, error) {
	store, err := newStore(ctx, connect, text, Setup{Dependencies: deps})
	if err == nil {
		store.probed.Store(true)
	}
	return store, err
}

func newStore(ctx context.Context, connect Connect, text string, setup Setup) (*Store, error) {
	location, err := storeurl.Parse(text)
	if err != nil {
		return nil, err
	}
	if err := CheckKey(location.Prefix()); err != nil && location.Prefix() != "" {
		return nil, fmt.Errorf("the prefix in the object store's URL: %w", err)
	}
	if setup.Metrics, err = NewMetrics(setup.Registerer); err != nil {
		return nil, err
	}
	setup.Policy = cmp.Or(setup.Policy, DefaultRetryPolicy())
	setup.Retrier, setup.Limiter = NewRetrier(setup.Logger, setup.Rand, setup.Policy), NewLimiter()
	backend, err := connect(ctx, location, setup)
	if err != nil {
		return nil, err
	}
	return &Store{
		Bucket: NewPrefixed(wrap(backend, setup), location.Prefix()), backend: backend, place: backend.Traits().Place,
		prefix: location.Prefix(), logger: setup.Logger, retrier: setup.Retrier,
	}, nil
}

// wrap adds metrics, scheduling and retries to a backend. The metrics wrapper is innermost, so that it counts each
// attempt.
func wrap(backend Backend, setup Setup) Bucket {
	traits, metrics := backend.Traits(), setup.Metrics
	setup.Retrier.retry = func(operation Operation) {
		metrics.retries.WithLabelValues(traits.Label, string(operation)).Inc()
	}
	instrumented := NewInstrumented(backend, traits.Label, metrics)
	instrumented.billedAfterDeletion = traits.BilledAfterDeletion
	scheduled := NewScheduled(instrumented, setup.Limiter)
	scheduled.OnRepeat = func() { metrics.repeats.WithLabelValues(traits.Label).Inc() }
	if traits.Local {
		scheduled.reads, scheduled.listings = nil, nil
	}
	return NewRetrying(scheduled, setup.Retrier)
}
