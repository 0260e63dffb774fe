package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// ErrOtherFile means that a request to resume matches no existing erasure.
var ErrOtherFile = errors.New("no erasure of this topic was ordered with this file and salt: use the unchanged file")

// Resume finds the existing erasure whose input digest matches the request's. If that erasure still needs its key list,
// and the list is missing or corrupt, Resume uploads it again.
func (r *Eraser) Resume(ctx context.Context, request Request) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	img, topic, err := r.erasable(ctx, request.Topic)
	if err != nil {
		return Status{}, err
	}
	at := slices.IndexFunc(img.Erasures, func(e *image.Erasure) bool {
		return e.TopicID == topic.ID && e.Digest == request.Digest
	})
	if at < 0 {
		return Status{}, ErrOtherFile
	}
	e := img.Erasures[at]
	if e.Stage < image.ErasureFinishing {
		if _, err = keylist.Load(ctx, r.options.Bucket, e.KeyList); errors.Is(err, keylist.ErrLost) {
			if !e.TableErased && request.needsFingerprints(topic) && reusesOffsets(img, topic.ID) {
				return Status{}, fmt.Errorf("%w, and only the lost key list showed which rows are meant: restore that object, "+
					"or %s", ErrAmbiguousRows, allRowsAdvice)
			}
			err = r.replaceList(ctx, e, request.List)
		}
	}
	return Describe(img, e), err
}

func (r *Eraser) replaceList(ctx context.Context, e *image.Erasure, list *keylist.List) error {
	if err := r.put(ctx, e.KeyList, list.Encode()); err != nil {
		return fmt.Errorf("store the key list: %w", err)
	}
	img, err := r.current(ctx)
	// Delete the key list again if the erasure has stopped needing it during the upload.
	if now, found := img.Erasure(e.ID); !found || now.Stage >= image.ErasureFinishing {
		return r.deleteList(ctx, e.KeyList)
	}
	return err
}
