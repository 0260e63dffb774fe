package attach

import (
	"context"
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// rejecting is a controller that rejects every request.
type rejecting struct{ img *image.Image }

func (r rejecting) Image() *image.Image { return r.img }

func (rejecting) Ask(context.Context, rpc.Kind, []byte) ([]byte, error) {
	return nil, kafka.InvalidRequest
}

// Release 0.7 stored an attachment's URL as it was written, and ignored a fragment.
func TestAnAttachmentWithAFragmentKeepsItsStore(t *testing.T) {
	const place, stored = "s3://source/firn", "s3://source/firn#eu?region=x"
	source, tp := kafka.UUID{1}, kafka.TopicIDPartition{ID: kafka.TopicID{2}}
	controller := rejecting{image.Empty().WithAttachment(&image.Attachment{Cluster: source, URL: stored}).
		WithTopic(&image.Topic{ID: tp.ID, Name: "t", Source: source})}
	opened, closed := "", false
	stores := NewStores(nil, controller, func(_ context.Context, url string) (objectstore.Bucket, func() error, error) {
		opened = url
		_, err := storeurl.Parse(url)
		return objectstore.NewMemory(), func() error { closed = true; return nil }, err
	})
	key := segment.Key{ClusterID: source, Partition: tp, EndOffset: 1, UploadID: kafka.UUID{3}}
	_, err := stores.Get(t.Context(), key.String(), 0, make([]byte, 1))
	if !errors.Is(err, objectstore.ErrNotFound) || opened != place {
		t.Errorf("a read opened %q: %v", opened, err)
	}
	if err := stores.closeUnused(controller.img.Attachments()); err != nil || closed {
		t.Errorf("the store was closed as unused: %v", err)
	}
	if _, err := stores.open(t.Context(), stored); err == nil {
		t.Error("a new URL with a fragment was opened")
	}
	if err := (Client{controller}).ensure(t.Context(), place); err != nil {
		t.Errorf("firn.attach without the fragment is not the attachment: %v", err)
	}
	if err := (Client{controller}).ensure(t.Context(), stored); err == nil {
		t.Error("firn.attach with the fragment was accepted")
	}
}
