package objectstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// ProbeContent is the content of a probe's objects.
const ProbeContent = "firn was here"

// Probe provides the steps with which a Backend tests each kind of request before firn relies on the store.
type Probe struct {
	Bucket Bucket // the store under test; it retries requests and adds Prefix to keys
	Prefix string
	Name   string // key prefix of the probe's objects within Bucket
	Guest  bool   // true if opened with OpenAsGuest, for an export or a table rather than for tiered storage

	timeout time.Duration
	retrier *Retrier
}

// Await retries a request while it fails with ErrUnavailable, until the probe's timeout expires. It retries at a fixed
// interval, so that a store that starts together with the node is used as soon as it is ready.
func (p Probe) Await(ctx context.Context, request func(context.Context) error) error {
	for began := time.Now(); ; {
		err := p.retrier.try(ctx, Attempt{Operation: OpList, Key: Below(p.Prefix)}, request)
		if !errors.Is(err, ErrUnavailable) || time.Since(began) >= p.timeout || retry.Sleep(ctx, askInterval) != nil {
			return err
		}
	}
}

// All runs Put, Read, Class, Overwrites and Delete in order. It fails with ErrMisbehaves if the store ignores
// conditional writes.
func (p Probe) All(ctx context.Context, class string) error {
	if err := p.Put(ctx); err != nil {
		return err
	}
	if err := p.Read(ctx); err != nil {
		return err
	}
	if err := p.Class(ctx, class); err != nil {
		return err
	}
	overwrites, err := p.Overwrites(ctx)
	if overwrites {
		err = fmt.Errorf("a conditional write has replaced %s: %w", p.Key(), ErrMisbehaves)
	}
	if err != nil {
		return err
	}
	return p.Delete(ctx)
}

// Key returns the key of the test object that Put writes.
func (p Probe) Key() string { return p.Name + "-whole" }

// PartsKey returns the key for a test of multipart uploads.
func (p Probe) PartsKey() string { return p.Name + "-in-parts" }

// Put writes the test object with a single request.
func (p Probe) Put(ctx context.Context) error { return putProbe(ctx, p.Bucket, p.Key(), PutOptions{}) }

func putProbe(ctx context.Context, bucket Bucket, key string, options PutOptions) error {
	return bucket.Put(ctx, key, strings.NewReader(ProbeContent), int64(len(ProbeContent)), options)
}

// Read checks that a ranged read of the test object written by Put returns the right bytes, and that a listing includes
// the object.
func (p Probe) Read(ctx context.Context) error {
	key, content := p.Key(), ProbeContent
	part := make([]byte, 4)
	if _, err := p.Bucket.Get(ctx, key, 5, part); err != nil {
		return err
	}
	if string(part) != content[5:9] {
		return fmt.Errorf("a ranged read of %s returned %q instead of %q: %w", key, part, content[5:9], ErrMisbehaves)
	}
	found := false
	err := p.Bucket.List(ctx, "probe/", "", func(info ObjectInfo) error {
		found = found || info.Key == key && info.Size == int64(len(content))
		return nil
	})
	if err == nil && !found {
		err = fmt.Errorf("%s is not listed after it was written: %w", key, ErrMisbehaves)
	}
	return err
}

// Class writes, reads and deletes a test object in the storage class named in the store's URL. It does nothing if class
// is empty.
func (p Probe) Class(ctx context.Context, class string) error {
	if class == "" {
		return nil
	}
	key := p.Name + "-in-class"
	err := putProbe(ctx, p.Bucket, key, PutOptions{Segment: true, Lifetime: Forever})
	if err == nil {
		_, err = p.Bucket.Get(ctx, key, 0, make([]byte, len(ProbeContent)))
		err = errors.Join(err, p.Bucket.Delete(ctx, key))
	}
	if err != nil {
		return fmt.Errorf("test %s=%s (use a class that the store supports, or remove the parameter): %w", ClassParameter,
			class, err)
	}
	return nil
}

// Overwrites reports whether the store ignores conditional writes, by calling PutIfAbsent on the existing test object.
func (p Probe) Overwrites(ctx context.Context) (bool, error) {
	return p.Bucket.PutIfAbsent(ctx, p.Key(), []byte(ProbeContent+" again"))
}

// Delete deletes the probe's objects, and checks that they are gone.
func (p Probe) Delete(ctx context.Context) error {
	keys := []string{p.Key(), p.PartsKey()}
	if err := p.Bucket.Delete(ctx, keys...); err != nil {
		return err
	}
	for _, key := range keys {
		if _, err := p.Bucket.Stat(ctx, key); !errors.Is(err, ErrNotFound) {
			return fmt.Errorf("%s still exists after its deletion: %w", key, errors.Join(ErrMisbehaves, err))
		}
	}
	return nil
}
