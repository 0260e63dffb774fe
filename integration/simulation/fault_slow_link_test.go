//go:build integration

package simulation

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/tiering/lease"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// slowLink makes the transfers of one node or of all share a link, on which a segment takes seconds to minutes.
func slowLink(e *episode) {
	var n *node
	if e.random.IntN(3) == 0 {
		n = e.target(e.nodes())
	}
	when := objectstoretest.Always()
	if e.random.IntN(2) == 0 { // checkpoints pass, so that commits do not wait for them
		when = objectstoretest.KeyContains("/seg/")
	}
	link := objectstoretest.NewLink(oneOf[int64](e.random, 500, 2000, 20_000))
	defer e.afflict(bucketSlow, nil, nil)()
	defer e.breakBucket(n, objectstoretest.Rule{When: when, Then: objectstoretest.Over(link)})()
	defer link.Repair()
	time.Sleep(upTo(e.random, 30*time.Second))
	e.last(nil)
}

const uploadOutlasted = "an upload took longer than its deadline, and finished"

// slowUploadsFinish checks that the link alone makes no upload time out. bucketInOrder checks that the backlog is
// uploaded.
func slowUploadsFinish(a *actor) {
	a.equip = append(a.equip, func(n *node, d *firn.Dependencies) { d.Bucket = &timedUploads{d.Bucket, a, n} })
}

// timedUploads watches the segment uploads of a node.
type timedUploads struct {
	objectstore.Bucket
	a *actor
	n *node
}

func (b *timedUploads) Unwrap() objectstore.Bucket { return b.Bucket }

func (b *timedUploads) Put(ctx context.Context, key string, body io.ReaderAt, size int64,
	options objectstore.PutOptions,
) error {
	if !strings.HasSuffix(key, ".seg") {
		return b.Bucket.Put(ctx, key, body, size, options)
	}
	begun, img := time.Now(), b.a.newestImage()
	err := b.Bucket.Put(ctx, key, body, size, options)
	took := time.Since(begun)
	if took < time.Second {
		return err
	}
	config, configErr := b.n.config()
	b.a.must("load the configuration", configErr)
	if err == nil && took > config.Tier.UploadDeadline {
		b.a.reach(uploadOutlasted, 1)
	}
	cause, from := context.Cause(ctx), begun.Add(-5*b.a.session)
	if err == nil || !errors.Is(cause, context.DeadlineExceeded) {
		return err
	}
	elected := img == nil || img.Controller != b.a.newestImage().Controller
	unrenewed := errors.Is(cause, lease.ErrExpired) && (elected || b.a.quorumHindered(b.n, from))
	if !b.a.excuse("upload-hindered", unrenewed || b.a.transferHindered(b.n, from)) {
		b.a.failf("the upload of %s by %v has timed out after %v on a working link: %v", key, b.n, took, cause)
	}
	return err
}

// transferHindered reports whether more than a slow link was in the way of a node's upload since a time: another fault
// of the bucket, a pause, or its own disk.
func (s *simulation) transferHindered(n *node, from time.Time) bool {
	outages := 0
	for _, c := range s.conditionsSince(from) {
		switch {
		case c.kind == bucketAway:
			outages++
		case c.kind == bucketSlow:
			outages--
		case c.node == n && (c.kind == nodePaused || c.kind == nodeDown || c.kind.isOfDisk()):
			return true
		}
	}
	return outages > 0
}

// quorumHindered reports whether a fault of a node or of a controller may have delayed that node's changes of the
// metadata since a time.
func (s *simulation) quorumHindered(n *node, from time.Time) bool {
	matters := func(other *node) bool { return other != nil && (other == n || other.voter || other.guest) }
	return slices.ContainsFunc(s.conditionsSince(from), func(c condition) bool {
		return c.kind != bucketAway && c.kind != clockStepped && (matters(c.node) || matters(c.peer))
	})
}
