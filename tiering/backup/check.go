package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// Limits on the number and uncompressed size of the objects that a check reads concurrently.
	checkedObjects = 8
	checkedBytes   = 16 << 20
)

// verdict is the controller's response to a request from Service.Check.
type verdict struct {
	Newest PointID  // the newest restore point; zero if there is none, or the controller has not read it yet
	Needed []string // the reported damaged keys that the backup still needs
}

// Check verifies that the objects of the newest restore point are in the bucket, and returns an error for each missing
// or damaged object, by key. It reports those objects to the controller, which backs up their records again. If pace is
// not nil, Check also reads each object, after calling pace with its size. It may be called on any broker.
func (s *Service) Check(ctx context.Context, pace func(context.Context, int64) error) (map[string]error, error) {
	if s.interval.Load() == 0 {
		return nil, nil
	}
	v, err := s.askVerdict(ctx, nil)
	if err != nil || v.Newest == (PointID{}) {
		return nil, err
	}
	c := &check{Location: s.location, codec: segment.NewCodec(s.options.Heavy), pace: pace, damage: map[string]error{}}
	if err := c.run(ctx, v.Newest); err != nil || len(c.damage) == 0 {
		return nil, err
	}
	if v, err = s.askVerdict(ctx, slices.Sorted(maps.Keys(c.damage))); err != nil {
		return nil, err
	}
	needed := map[string]error{} // unneeded objects may have been deleted during the check
	for _, key := range v.Needed {
		needed[key] = c.damage[key]
	}
	return needed, nil
}

func (s *Service) askVerdict(ctx context.Context, damaged []string) (verdict, error) {
	response, err := s.ask(ctx, result{Verifies: true, Damaged: damaged})
	if err != nil {
		return verdict{}, fmt.Errorf("ask the controller about the backup: %w", err)
	}
	return response.Verdict, nil
}

// serveStep handles stepRPC on the controller: either a broker's poll for its next backup step, or a request from
// Check.
func (s *Service) serveStep(ctx context.Context, request result) (step, error) {
	if !request.Verifies {
		return s.exchange.servePoll(ctx, request)
	}
	c := s.controller.Load()
	if c != nil && len(request.Damaged) > 0 {
		if err := c.confirmTerm(); err != nil {
			return step{}, err
		}
	}
	return step{Verdict: c.handleDamage(request.Damaged)}, nil
}

// handleDamage restarts the backup of the partitions that depend on damaged objects.
func (c *controller) handleDamage(damaged []string) (v verdict) {
	if c == nil {
		return v
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ledger == nil {
		return v
	}
	needed := c.neededLocked()
	v.Newest, v.Needed = c.newest.ID, slices.DeleteFunc(damaged, func(key string) bool {
		_, found := slices.BinarySearch(needed, key)
		return !found
	})
	c.lose(v.Needed)
	if len(v.Needed) > 0 {
		retry.Wake(c.controlWake)
	}
	return v
}

// check is one verification of a restore point.
type check struct {
	Location
	codec  *segment.Codec
	pace   func(context.Context, int64) error // throttles reads; if nil, only sizes are checked
	damage map[string]error
}

// keyed is a backup object with its key.
type keyed struct {
	Object
	key string
}

func (c *check) run(ctx context.Context, id PointID) error {
	var p *Point
	key := c.PointKey(id)
	info, err := c.Bucket.Stat(ctx, key)
	info.Key = key
	if err == nil {
		p, _, err = c.readPoint(ctx, info)
	}
	if err != nil {
		return c.note(key, err)
	}
	objects, err := c.checkSizes(ctx, p)
	if err != nil || c.pace == nil {
		return err
	}
	type outcome struct {
		key string
		err error
	}
	window := limit.Window[keyed]{
		Items: checkedObjects, Bytes: checkedBytes, Size: func(o keyed) int64 { return o.PlainBytes },
	}
	read := func(ctx context.Context, o keyed) (outcome, error) { return outcome{o.key, c.read(ctx, o)}, nil }
	for one, err := range limit.Ordered(ctx, window, limit.Each(objects), read) {
		if err := errors.Join(err, c.note(one.key, one.err)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// note records err in c.damage and returns nil if the object is missing, archived or corrupt. It returns any other
// error unchanged.
func (c *check) note(key string, err error) error {
	if damage, isDamaged := errors.AsType[*DamageError](err); isDamaged {
		err = damage.Err
	} else if !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, objectstore.ErrArchived) {
		return err
	}
	c.damage[key] = err
	return nil
}

// checkSizes returns the objects of a restore point that exist with the expected size, and records the rest in
// c.damage.
func (c *check) checkSizes(ctx context.Context, p *Point) (intact []keyed, err error) {
	listing, err := c.list(ctx, "")
	if err != nil {
		return nil, err
	}
	infos := make(map[string]objectstore.ObjectInfo, len(listing))
	for _, l := range listing {
		infos[l.Key] = l.ObjectInfo
	}
	for _, o := range c.objectsOf(p) {
		info, found := infos[o.key]
		var err error
		if !found { // the listing may be stale
			info, err = c.Bucket.Stat(ctx, o.key)
		}
		archived := false
		if err == nil {
			archived, err = objectstore.Archived(ctx, c.Bucket, info)
		}
		switch {
		case err != nil:
			if err := c.note(o.key, err); err != nil {
				return nil, err
			}
		case archived:
			c.damage[o.key] = objectstore.ErrArchived
		case info.Size != o.Bytes:
			c.damage[o.key] = fmt.Errorf("it has %d bytes instead of %d", info.Size, o.Bytes)
		default:
			intact = append(intact, o)
		}
	}
	return intact, nil
}

func (c *check) read(ctx context.Context, o keyed) error {
	if err := c.pace(ctx, o.Bytes); err != nil {
		return err
	}
	r := &objectReader{Location: c.Location, codec: c.codec, key: o.key, object: o.Object}
	if err := r.read(ctx, func(Part) bool { return true }); err != nil || r.found.damage == nil {
		return err
	}
	return r.found.damage
}
