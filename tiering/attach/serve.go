package attach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/pattern"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// maxAttachments limits the number of attached clusters, because the controller keeps a checkpoint of each in memory.
	maxAttachments = 64
	// maxURLBytes limits the length of a source's URL, which is stored in the metadata. It is far above any real URL.
	maxURLBytes = 4096
	// findTimeout limits the search for the source cluster in an object store, which may not respond.
	findTimeout = 20 * time.Second
)

// codedError attaches a Kafka error code to an error without adding the code's standard message, which would
// misleadingly mention disks or malformed requests.
type codedError struct {
	error
	code kafka.Errno
}

func (e codedError) Unwrap() []error { return []error{e.code, e.error} }

func invalid(format string, args ...any) error {
	return codedError{fmt.Errorf(format, args...), kafka.InvalidRequest}
}

func (s *Service) serve(ctx context.Context, request call) (all []Status, err error) {
	img := s.options.Metadata.Image()
	if request.Attach != nil {
		return s.attach(ctx, *request.Attach, request.Ensure)
	}
	named := cmp.Or(request.Detach, request.Refresh)
	if named == nil {
		for _, a := range img.Attachments() {
			all = append(all, s.follower(a.Cluster).describe(img, a))
		}
		return all, nil
	}
	id, err := checkpoint.ParseClusterID(*named)
	if err != nil {
		return nil, invalid("%w", err)
	}
	i := slices.IndexFunc(img.Attachments(), func(a *image.Attachment) bool { return a.Cluster == id || a.Current == id })
	if i < 0 {
		return nil, invalid("cluster %s is not attached; `firn tier status` lists the attachments", *named)
	}
	id = img.Attachments()[i].Cluster
	if request.Refresh != nil {
		return nil, s.follower(id).poll(ctx, afterMiss)
	}
	if _, err = s.options.Metadata.Propose(ctx, command.Detach{Cluster: id}); err == nil {
		s.options.Logger.Info("detached a cluster", "cluster", id.Hex())
	}
	return nil, err
}

func (r *Request) check() (cluster kafka.UUID, err error) {
	if len(r.URL) > maxURLBytes {
		return cluster, invalid("the URL has %d bytes, more than the limit of %d", len(r.URL), maxURLBytes)
	}
	if _, err := pattern.CompileWhole(r.Topics); err != nil {
		return cluster, invalid("the topic pattern is not a valid regular expression: %s", err.Error())
	}
	if image.CheckTopicName(r.Prefix+"t") != nil {
		return cluster, invalid("the prefix must have fewer than %d characters, and only ASCII letters, digits, '.', '_' "+
			"and '-'", image.MaxTopicNameLength)
	}
	if r.Cluster != "" {
		if cluster, err = checkpoint.ParseClusterID(r.Cluster); err != nil {
			return cluster, invalid("%w", err)
		}
	}
	return cluster, nil
}

func (s *Service) attach(ctx context.Context, request Request, ensure bool) ([]Status, error) {
	cluster, err := request.check()
	if err != nil {
		return nil, err
	}
	img := s.options.Metadata.Image()
	switch cluster, err = s.find(ctx, img, request.URL, cluster); {
	case errors.Is(err, objectstore.ErrUnavailable), errors.Is(err, checkpoint.ErrNone),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return nil, codedError{err, kafka.KafkaStorageError}
	case err != nil:
		return nil, invalid("%w", err)
	}
	cmd := command.Attach{Cluster: cluster, URL: request.URL, Topics: request.Topics, Prefix: request.Prefix}
	before, known := img.Attachment(cluster)
	reason := regular // a new follower looks for segments newer than the checkpoint anyway
	switch {
	case known && ensure:
		cmd.Topics, cmd.Prefix = before.Topics, before.Prefix
	case known:
		reason = requested
	case len(img.Attachments()) >= maxAttachments:
		return nil, invalid("%d clusters are already attached, which is the limit", maxAttachments)
	}
	if _, err := s.options.Metadata.Propose(ctx, cmd); err != nil {
		return nil, err
	}
	s.options.Logger.Info("attached a cluster", "cluster", cluster.Hex(), "url", cmd.URL)
	f := s.follower(cluster)
	_ = f.poll(ctx, reason) // the status has the error, and the follower retries
	img = s.options.Metadata.Image()
	a, attached := img.Attachment(cluster)
	if !attached {
		return nil, invalid("cluster %s was detached in the meantime", cluster.Hex())
	}
	return []Status{f.describe(img, a)}, nil
}

// find returns the attachment id for the source at url: that of an existing attachment of the same source, or else the
// source's cluster id.
func (s *Service) find(ctx context.Context, img *image.Image, url string, cluster kafka.UUID) (kafka.UUID, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, findTimeout)
	defer cancel()
	bucket, closeBucket, err := s.options.Stores.opener(ctx, url)
	if err != nil {
		return cluster, err
	}
	defer func() { _ = closeBucket() }() // nothing was written, so a close error does not matter
	cluster, owner, err := chooseSource(ctx, bucket, img.ClusterID, cluster)
	if err != nil {
		return cluster, err
	}
	for _, a := range img.Attachments() {
		if same, err := checkpoint.Owner(ctx, bucket, a.Cluster); err != nil || same == owner {
			return a.Cluster, err
		}
	}
	return cluster, nil
}

// chooseSource picks the cluster to attach among those with a checkpoint in the bucket. owner is the cluster that now
// owns its objects after any restores (see checkpoint.Owner). Clusters with the same owner count as one source.
func chooseSource(ctx context.Context, bucket objectstore.Bucket, own, wanted kafka.UUID) (
	cluster, owner kafka.UUID, err error,
) {
	candidates := []kafka.UUID{wanted}
	if wanted.IsZero() {
		if candidates, err = checkpoint.Clusters(ctx, bucket); err != nil {
			return cluster, owner, err
		}
	}
	byOwner := map[kafka.UUID]kafka.UUID{}
	for _, candidate := range candidates {
		key, err := checkpoint.NewestKey(ctx, bucket, candidate)
		if err == nil {
			owner, err = checkpoint.Owner(ctx, bucket, candidate)
		}
		if err != nil {
			return cluster, owner, err
		}
		if key != "" && byOwner[owner] != owner {
			byOwner[owner] = candidate
		}
	}
	_, hasOwn := byOwner[own]
	delete(byOwner, own)
	var names []string
	for owner, cluster = range byOwner {
		names = append(names, cluster.Hex())
	}
	slices.Sort(names)
	switch {
	case len(names) > 1:
		err = fmt.Errorf("found %d clusters in this store: %s; choose one with `firn tier attach --cluster`", len(names),
			strings.Join(names, ", "))
	case len(names) == 1:
	case hasOwn:
		err = errors.New("a cluster cannot attach itself: give the URL of another cluster's object store")
	case wanted.IsZero():
		err = fmt.Errorf("no cluster found in this store, check the bucket and the prefix: %w", checkpoint.ErrNone)
	default:
		err = fmt.Errorf("cluster %s was not found in this store: %w", wanted.Hex(), checkpoint.ErrNone)
	}
	return cluster, owner, err
}
