package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

// ErrOtherFile means that a request to resume matches no existing erasure.
var ErrOtherFile = errors.New("no erasure of this topic was ordered with this file and salt: use the unchanged file, " +
	"and the same fields and headers")

// Resume finds the existing erasure whose input digest matches the request's. If that erasure still needs its key list,
// and the list is missing or corrupt, Resume uploads it again.
func (r *Eraser) Resume(ctx context.Context, request Request) (Status, error) {
	x, err := r.begin(ctx, request)
	if err != nil {
		return Status{}, err
	}
	img, topic := x.img, x.topic
	at := slices.IndexFunc(img.Erasures, func(e *image.Erasure) bool {
		return e.TopicID == topic.ID && e.Digest == request.Digest && slices.Equal(e.Terms, request.List.Terms())
	})
	if at < 0 {
		return Status{}, ErrOtherFile
	}
	e := img.Erasures[at]
	if e.Stage < image.ErasureFinishing {
		if _, err = r.lazyList(ctx, e)(); errors.Is(err, keylist.ErrLost) {
			if !e.TableErased && request.needsFingerprints(topic) && reusesOffsets(img, topic.ID) {
				return Status{}, fmt.Errorf("%w, and only the lost key list showed which rows are meant: restore that object, "+
					"or %s", ErrAmbiguousRows, allRowsAdvice)
			}
			if err = r.readSchemas(ctx, x, e); err == nil {
				err = r.replaceList(ctx, e, x.List)
			}
		}
	}
	return Describe(img, e), err
}

// readSchemas reads the records that an erasure by terms covers, so that its new list has their schemas.
func (r *Eraser) readSchemas(ctx context.Context, x *Examined, e *image.Erasure) error {
	if e.Terms == nil {
		return nil
	}
	leave, err := r.enterCounting(ctx)
	if err != nil {
		return err
	}
	defer leave()
	x.ends, x.resumed = x.ends[:min(len(x.ends), len(e.Partitions))], true
	for i := range x.ends {
		x.ends[i].End = min(x.ends[i].End, e.Partitions[i].End)
	}
	if err := r.count(objectstore.WithFlow(ctx, dryRunFlow{}), x); err != nil {
		return err
	}
	return x.checkDoubts()
}

func (r *Eraser) replaceList(ctx context.Context, e *image.Erasure, list *keylist.List) error {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if err := r.putList(ctx, e.KeyList, list); err != nil {
		return err
	}
	img, err := r.current(ctx)
	// Delete the key list again if the erasure has stopped needing it during the upload.
	if now, found := img.Erasure(e.ID); !found || now.Stage >= image.ErasureFinishing {
		return r.deleteList(ctx, e.KeyList)
	}
	return err
}
