package remote

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

const day = 24 * time.Hour

// Class is a storage class. The zero value is the store's default.
type Class struct {
	Name    string
	Minimum time.Duration // each object is billed for at least this long
}

// ClassNamed returns a storage class of Amazon, Google or Azure with its minimum time, which is 0 for any other name.
func ClassNamed(name string) Class {
	switch name {
	case "STANDARD_IA", "ONEZONE_IA", "NEARLINE", "Cool":
		return Class{name, 30 * day}
	case "GLACIER_IR", "COLDLINE", "Cold":
		return Class{name, 90 * day}
	case "ARCHIVE":
		return Class{name, 365 * day}
	}
	return Class{Name: name}
}

// ParseClass returns the storage class named in a URL's parameters, which must be one of allowed.
func ParseClass(parameters url.Values, allowed ...string) (Class, error) {
	if !parameters.Has(objectstore.ClassParameter) {
		return Class{}, nil
	}
	for _, name := range allowed {
		if strings.EqualFold(name, parameters.Get(objectstore.ClassParameter)) {
			return ClassNamed(name), nil
		}
	}
	return Class{}, fmt.Errorf("%s in the object store's URL must be one of %s; archive classes are not supported",
		objectstore.ClassParameter, strings.Join(slices.Sorted(slices.Values(allowed)), ", "))
}

// Classes chooses the storage class of each new object, so that short-lived objects avoid a class with a minimum time.
type Classes struct {
	Segments Class  // the class in the store's URL
	Standard string // the store's class without a minimum time

	cold atomic.Pointer[coldDefault] // nil unless the probe has found one
}

// coldDefault is a bucket's default class that has a minimum time.
type coldDefault struct {
	Class
	guest       bool // see objectstore.Probe
	unavoidable bool // the store rejects writes that name the standard class
}

// suits reports whether an object is expected to outlive the minimum time. The lifetime of an export's data files is
// unknown, so they get the class that the bucket's owner has chosen.
func (d *coldDefault) suits(key string, options objectstore.PutOptions) bool {
	return options.Segment && options.Lifetime >= d.Minimum || d.guest && strings.HasSuffix(key, ".parquet")
}

// Of returns the storage class for a new object, or "" for the bucket's default.
func (c *Classes) Of(key string, options objectstore.PutOptions) string {
	if c.Segments.Name != "" && options.Segment && options.Lifetime >= c.Segments.Minimum {
		return c.Segments.Name
	}
	if cold := c.cold.Load(); cold != nil && !cold.unavoidable && !cold.suits(key, options) {
		return c.Standard
	}
	return ""
}

// BilledAfterDeletion implements objectstore.Traits.BilledAfterDeletion.
func (c *Classes) BilledAfterDeletion(key string, options objectstore.PutOptions) time.Duration {
	cold := c.cold.Load()
	if cold == nil || c.Of(key, options) != "" || cold.suits(key, options) {
		return 0
	}
	return max(cold.Minimum-options.Lifetime, 0)
}

// ProbeDefault takes note of the bucket's default class. If that has a minimum time, it tests whether the store accepts
// the standard class instead, and logs a warning.
func (c *Classes) ProbeDefault(ctx context.Context, p objectstore.Probe, name string, warn func(string, ...any)) error {
	cold := coldDefault{Class: ClassNamed(name), guest: p.Guest}
	if cold.Minimum == 0 {
		return nil
	}
	const found = "bucket's default storage class bills each object for a minimum time"
	details := []any{"class", name, "minimum_days", int(cold.Minimum / day)}
	c.cold.Store(&cold)
	err := p.Put(ctx)
	switch {
	case err == nil:
		warn(found+": short-lived objects are stored as "+c.Standard+" instead, but other objects that are deleted early "+
			"are billed for the rest of that time", details...)
	case errors.Is(err, objectstore.ErrUnavailable), ctx.Err() != nil:
		c.cold.Store(nil) // so that the next probe finds the default again
		return err
	default:
		c.cold.Store(&coldDefault{Class: cold.Class, guest: p.Guest, unavoidable: true})
		warn(found+", and the store rejects "+c.Standard+": EVERY SHORT-LIVED OBJECT IS BILLED FOR THAT TIME; change "+
			"the default to "+c.Standard, append(details, "err", err)...)
	}
	return nil
}
