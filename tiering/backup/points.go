package backup

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// SearchPeriod is how far a restore looks back for a whole state. A copy of the bucket that ignores deletions has
	// every restore point ever written.
	SearchPeriod = 30 * time.Minute
	// pointsAhead is the number of restore points that a search reads at a time.
	pointsAhead = 16
)

// Points is a listing of a cluster's restore points. It is not safe for concurrent use.
type Points struct {
	Location
	points    []listed        // oldest first
	objects   []listed        // nil until Defects needs them
	archived  map[string]bool // by key, for the objects whose storage class has raised a suspicion
	existence bool            // if true, only missing objects are defects
}

// ListPoints lists the restore points.
func (f Location) ListPoints(ctx context.Context) (*Points, error) {
	points, err := f.list(ctx, pointsPrefix)
	return &Points{Location: f, points: points, archived: map[string]bool{}}, err
}

// Read is the result of reading a restore point. Either Point or Damage is set.
type Read struct {
	Point  *Point
	Damage *DamageError
}

// read returns the zero value if a running cluster has deleted the restore point.
func (p *Points) read(ctx context.Context, l listed) (Read, error) {
	point, _, err := p.readPoint(ctx, l.ObjectInfo)
	damage, isDamaged := errors.AsType[*DamageError](err)
	switch {
	case !isDamaged:
		return Read{Point: point}, err
	case errors.Is(damage.Err, objectstore.ErrNotFound):
		return Read{}, nil
	}
	return Read{Damage: damage}, nil
}

// Find returns the restore point with the given id, or nil if it is missing or corrupt, and the number of newer ones.
func (p *Points) Find(ctx context.Context, id PointID) (point *Point, newer int, err error) {
	i, found := slices.BinarySearchFunc(p.points, id, func(l listed, id PointID) int { return l.pointID().compare(id) })
	if !found {
		return nil, 0, nil
	}
	read, err := p.read(ctx, p.points[i])
	return read.Point, len(p.points) - 1 - i, err
}

// Backward yields the restore points taken at or before notAfter, in Unix milliseconds, newest first. It ends
// SearchPeriod before the first readable one.
func (p *Points) Backward(ctx context.Context, notAfter int64) iter.Seq2[Read, error] {
	return func(yield func(Read, error) bool) {
		left, oldest := slices.Clone(p.points), int64(math.MinInt64)
		if notAfter != math.MaxInt64 {
			left = left[:sort.Search(len(left), func(i int) bool {
				read, _ := p.read(ctx, left[i]) // the loop below repeats a failed read
				return read.Point != nil && read.Point.At > notAfter
			})]
		}
		slices.Reverse(left)
		// The newest restore point is usually the only one needed, so it is read alone.
		for _, run := range [][]listed{left[:min(len(left), 1)], left[min(len(left), 1):]} {
			for read, err := range limit.Ordered(ctx, limit.Window[listed]{Items: pointsAhead}, limit.Each(run), p.read) {
				if point := read.Point; point != nil {
					if point.At > notAfter {
						continue
					}
					if oldest = max(oldest, point.At-SearchPeriod.Milliseconds()); point.At < oldest {
						return
					}
				}
				if (read != Read{} || err != nil) && !yield(read, err) || err != nil {
					return
				}
			}
		}
	}
}

// Times returns the times of up to count readable restore points, newest first, spread evenly over the newest within.
func (p *Points) Times(ctx context.Context, count, within int) (times []int64, err error) {
	points := p.points[max(len(p.points)-within, 0):]
	var sample []listed
	for i, n := 0, min(count, len(points)); i < n; i++ {
		sample = append(sample, points[len(points)-1-i*(len(points)-1)/max(n-1, 1)])
	}
	for read, err := range limit.Ordered(ctx, limit.Window[listed]{Items: pointsAhead}, limit.Each(sample), p.read) {
		if err != nil {
			return nil, err
		}
		if read.Point != nil {
			times = append(times, read.Point.At)
		}
	}
	return times, nil
}

// Defects describes the objects of a restore point that are missing, archived or of the wrong size.
func (p *Points) Defects(ctx context.Context, point *Point) (defects []string, err error) {
	if p.objects == nil { // listed after the restore points, so that the listing includes their objects
		if p.objects, err = p.list(ctx, ""); err != nil {
			return nil, err
		}
	}
	var suspects, unread []objectstore.ObjectInfo
	for _, o := range p.objectsOf(point) {
		i, found := findKey(p.objects, o.key)
		switch {
		case !found:
			defects = append(defects, o.key+" is missing")
		case p.existence:
		case p.objects[i].Size != o.Bytes:
			defects = append(defects, fmt.Sprintf("%s has %d bytes instead of %d", o.key, p.objects[i].Size, o.Bytes))
		case p.objects[i].MayBeArchived():
			suspects = append(suspects, p.objects[i].ObjectInfo)
			if _, known := p.archived[o.key]; !known {
				unread = append(unread, p.objects[i].ObjectInfo)
			}
		}
	}
	read := func(ctx context.Context, o objectstore.ObjectInfo) (bool, error) {
		return objectstore.Archived(ctx, p.Bucket, o)
	}
	window, next := limit.Window[objectstore.ObjectInfo]{Items: objectstore.MaxRequests}, 0
	for archived, err := range limit.Ordered(ctx, window, limit.Each(unread), read) {
		if err != nil {
			return nil, err
		}
		p.archived[unread[next].Key], next = archived, next+1
	}
	for _, o := range suspects {
		if p.archived[o.Key] {
			defects = append(defects, o.Key+" is archived")
		}
	}
	return defects, ctx.Err()
}

// Choice is the result of a search for a restore point.
type Choice struct {
	Point *Point // nil if no restore point is readable
	// Passed is the number of newer restore points that were skipped because objects are missing, as happens in a lagging
	// copy of the bucket.
	Passed int
	// Damaged describes the corrupt restore points that are newer than Point, and the defects of Point's objects.
	Damaged []string
}

// Search describes the restore point that Choose looks for.
type Search struct {
	// NotAfter is the latest acceptable time, in Unix milliseconds. NotBefore limits how far Choose goes back.
	NotBefore, NotAfter int64
	// Gaps, if not nil, names the partitions whose remote segments do not reach a restore point's backup objects.
	Gaps func(*Point) ([]string, error)
}

// Choose returns the newest restore point without defects or gaps. Going back must help: if there is no such point, it
// goes back only as far as that removes some defects and adds none.
func (p *Points) Choose(ctx context.Context, search Search) (choice Choice, err error) {
	var corrupt, best []string
	passed := 0
	for read, err := range p.Backward(ctx, search.NotAfter) {
		if err != nil {
			return choice, err
		}
		if read.Point == nil {
			corrupt = append(corrupt, read.Damage.Error())
			continue
		}
		if choice.Point != nil && read.Point.At < search.NotBefore {
			break
		}
		defects, err := p.Defects(ctx, read.Point)
		var gaps []string
		if err == nil && search.Gaps != nil {
			gaps, err = search.Gaps(read.Point)
		}
		if err != nil {
			return choice, err
		}
		all := slices.Sorted(slices.Values(slices.Concat(defects, gaps)))
		if choice.Point == nil || len(all) < len(best) && isSubset(all, best) {
			choice, best = Choice{Point: read.Point, Passed: passed, Damaged: slices.Concat(corrupt, defects)}, all
		}
		passed++
		if len(best) == 0 {
			break
		}
	}
	if choice.Point == nil {
		choice.Damaged = corrupt
	}
	return choice, ctx.Err()
}

func isSubset(part, sorted []string) bool {
	return !slices.ContainsFunc(part, func(s string) bool {
		_, found := slices.BinarySearch(sorted, s)
		return !found
	})
}

// Choose is like Points.Choose, but goes back only for missing backup objects. It serves a quorum recovery, which takes
// each partition as far as its objects are intact.
func (f Location) Choose(ctx context.Context) (Choice, error) {
	points, err := f.ListPoints(ctx)
	if err != nil {
		return Choice{}, err
	}
	points.existence = true
	return points.Choose(ctx, Search{NotAfter: math.MaxInt64})
}
