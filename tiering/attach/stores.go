package attach

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Opener opens a source's object store for reading, and returns the function that closes it.
type Opener func(ctx context.Context, url string) (objectstore.Bucket, func() error, error)

// Stores routes each object read to the right store: the source cluster's for an attached topic, and otherwise this
// cluster's own. It is read-only.
type Stores struct {
	own     segment.Getter
	client  Client
	opener  Opener
	refresh limit.Log // limits refresh requests to one per refreshInterval

	mu     sync.Mutex // guards opened
	opened map[string]*store
}

// store is a source's store, which is opened on first use.
type store struct {
	turn   chan struct{} // a lock that guards the fields below
	bucket objectstore.Bucket
	close  func() error
}

// refreshInterval limits how often a node asks the controller to poll a source after finding an object missing, and how
// long the read waits for that poll.
const refreshInterval = 5 * time.Second

// NewStores returns the stores of a node. It opens none yet.
func NewStores(own segment.Getter, controller Controller, opener Opener) *Stores {
	return &Stores{
		own: own, client: Client{controller}, opener: opener, opened: map[string]*store{},
		refresh: limit.Log{Lines: 1, Interval: refreshInterval},
	}
}

// Get implements segment.Getter. If an object is missing from a source's store, Get asks the controller to apply the
// newest checkpoint before it returns the error, so that a retry sees the updated manifest. It asks at most once per
// refreshInterval.
func (s *Stores) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	a, attached := attachmentOf(s.client.Controller.Image(), key)
	if !attached {
		return s.own.Get(ctx, key, offset, dst)
	}
	bucket, err := s.open(ctx, storeurl.Stored(a.URL))
	if err != nil {
		return 0, err
	}
	n, err := bucket.Get(ctx, key, offset, dst)
	if !errors.Is(err, objectstore.ErrNotFound) || strings.HasSuffix(key, segment.IndexSuffix) { // an index is optional
		return n, err
	}
	if allowed, _ := s.refresh.Allow(); allowed {
		ctx, cancel := context.WithTimeout(ctx, refreshInterval)
		defer cancel()
		_, _ = s.client.call(ctx, call{Refresh: new(a.Cluster.Hex())}) // on failure, the next poll refreshes
	}
	return n, err
}

func attachmentOf(img *image.Image, key string) (*image.Attachment, bool) {
	if len(img.Attachments()) == 0 {
		return nil, false
	}
	parsed, err := segment.ParseKey(key)
	if err != nil {
		parsed, err = segment.ParseIndexKey(key)
	}
	if err != nil {
		return nil, false
	}
	topic, _ := img.TopicInfoByID(parsed.Partition.ID)
	return img.Attachment(topic.Source)
}

func (s *Stores) open(ctx context.Context, url string) (objectstore.Bucket, error) {
	s.mu.Lock()
	if s.opened[url] == nil {
		s.opened[url] = &store{turn: make(chan struct{}, 1)}
	}
	one := s.opened[url]
	s.mu.Unlock()
	select {
	case one.turn <- struct{}{}:
		defer func() { <-one.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if one.bucket == nil {
		bucket, closeBucket, err := s.opener(ctx, url)
		if err != nil {
			return nil, err
		}
		one.bucket, one.close = bucket, closeBucket
	}
	return one.bucket, nil
}

// closeUnused closes the stores that no attachment uses. A store that is being opened is skipped until the next call.
func (s *Stores) closeUnused(attachments []*image.Attachment) (err error) {
	s.mu.Lock()
	opened := maps.Clone(s.opened)
	s.mu.Unlock()
	for _, a := range attachments {
		delete(opened, storeurl.Stored(a.URL))
	}
	for _, one := range opened {
		select {
		case one.turn <- struct{}{}:
			if one.bucket != nil {
				err, one.bucket = errors.Join(err, one.close()), nil
			}
			<-one.turn
		default:
		}
	}
	return err
}

// Close closes the sources' stores. Call it only after all reads have finished.
func (s *Stores) Close() error { return s.closeUnused(nil) }
