package owner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// object is the marker, stored at <cluster id>/marker and never changed. Its id distinguishes it from a marker
// written separately to a copy of the bucket. It is JSON so that operators can read it:
//
//	{"cluster":"<hex>","id":"<hex>","written_at":<Unix ms>}
type object struct {
	Cluster   string `json:"cluster"`
	ID        string `json:"id"`
	WrittenAt int64  `json:"written_at"`
}

// maxBytes limits the read of a marker object. A valid marker is much smaller.
const maxBytes = 4096

func keyOf(cluster kafka.UUID) string { return cluster.Hex() + "/marker" }

// errNoMarker means that a bucket contains no marker object for the cluster.
var errNoMarker = errors.New("it has no marker for this cluster")

// HasMarker reports whether a bucket contains a cluster's marker object.
func HasMarker(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (bool, error) {
	_, err := find(ctx, bucket, cluster)
	if errors.Is(err, errNoMarker) {
		return false, nil
	}
	return err == nil, err
}

// PutMarker writes the cluster's marker if it is missing, so that the nodes accept the bucket.
func PutMarker(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) error {
	_, err := ensureMarker(ctx, bucket, cluster)
	return err
}

// ensureMarker returns the id of the bucket's marker, creating the marker if necessary. Concurrent callers get the same
// id.
func ensureMarker(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (string, error) {
	found, err := find(ctx, bucket, cluster)
	if !errors.Is(err, errNoMarker) {
		return found, err
	}
	data, err := json.Marshal(object{
		Cluster: cluster.Hex(), ID: kafka.NewUUID().Hex(), WrittenAt: time.Now().UnixMilli(),
	})
	if err == nil {
		_, err = bucket.PutIfAbsent(ctx, keyOf(cluster), append(data, '\n'))
	}
	if err != nil {
		return "", fmt.Errorf("write the cluster's marker: %w", err)
	}
	return find(ctx, bucket, cluster)
}

// find returns the id of the marker in a bucket; errNoMarker if there is none.
func find(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (string, error) {
	data := make([]byte, maxBytes)
	n, err := bucket.Get(ctx, keyOf(cluster), 0, data)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return "", errNoMarker
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return "", fmt.Errorf("read the cluster's marker: %w", err)
	}
	var marker object
	err = json.Unmarshal(data[:n], &marker)
	if err == nil && (marker.Cluster != cluster.Hex() || marker.ID == "") {
		err = fmt.Errorf("it names cluster %q and id %q", marker.Cluster, marker.ID)
	}
	if err != nil {
		return "", fmt.Errorf("%s is corrupt: %w", keyOf(cluster), err)
	}
	return marker.ID, nil
}
