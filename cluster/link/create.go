package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// maxLinks limits the number of links in a cluster, because each link needs connections from every broker.
const maxLinks = 100

func (s *Service) create(ctx context.Context, link image.Link) (response, error) {
	o := &s.options
	selection, err := o.checkNew(&link)
	if err != nil {
		return response{}, err
	}
	client := o.Connect(source.Link{Name: link.Name, Addresses: link.Bootstrap})
	defer client.Close()
	reading, cancel := context.WithTimeout(ctx, 2*sourceTimeout)
	defer cancel()
	metadata, err := client.Metadata(reading, nil)
	if err != nil {
		return response{}, sourceError(err)
	}
	topics := slices.DeleteFunc(metadata.Topics, func(topic source.Topic) bool { return !selection.Topic(topic.Name) })
	for _, topic := range topics {
		if topic.LinkSource == o.Metadata.Image().ClusterID.String() {
			return response{}, fmt.Errorf("the links would form a ring: the source copies topic %q from this cluster through "+
				"its link %q. Promote the topic there, or leave it out with --exclude: %w", topic.Name, topic.Link,
				kafka.PolicyViolation)
		}
	}
	if err := o.separateProducerIDs(ctx, sourceRanges(reading, client, topics)); err != nil {
		return response{}, err
	}
	link.SourceCluster, link.CreatedAt = metadata.ClusterID, o.Now().UnixMilli()
	link.Paused, link.Promoted, link.Deleted, link.Revision = false, false, nil, 0
	if _, err := o.Metadata.Propose(ctx, command.ChangeLink{Link: &link}); err != nil {
		return response{}, err
	}
	t := s.task(link.Name)
	t.logger.Info("created link", "source", link.SourceCluster)
	_, _ = t.poll(ctx, pollOptions{retryRejected: true}) // the returned status reports any error
	return response{Links: []Status{t.status(ctx, &link)}}, nil
}

func (o *Options) checkNew(link *image.Link) (Selection, error) {
	img := o.Metadata.Image()
	err := source.ValidateName(link.Name)
	if err == nil {
		err = source.ValidateAddresses(link.Bootstrap)
	}
	_, hasStore := o.Settings(img)("firn.object.store")
	switch _, exists := img.Link(link.Name); {
	case err != nil:
	case exists:
		return Selection{}, fmt.Errorf("link %q already exists: to change it, delete it and create it again, which "+
			"keeps its topics. Leave promoted topics out with --exclude: %w", link.Name, kafka.PolicyViolation)
	case len(img.Links()) >= maxLinks:
		err = fmt.Errorf("a cluster can have at most %d links", maxLinks)
	case link.Rate < 0:
		err = errors.New("--rate must not be negative")
	case link.Keep && !hasStore:
		err = errors.New("--keep requires an object store: set firn.object.store on all nodes")
	default:
		return Select(link)
	}
	if kafka.CodeOf(err) != kafka.InvalidRequest {
		err = fmt.Errorf("%w: %w", err, kafka.InvalidRequest)
	}
	return Selection{}, err
}

// sourceError strips the Kafka error code from an error of the source cluster, because callers would attribute the code
// to this cluster. Errors caused by the link's configuration become INVALID_REQUEST.
func sourceError(err error) error {
	if errors.Is(err, source.ErrSelf) || errors.Is(err, source.ErrConfig) || errors.Is(err, source.ErrAuthentication) ||
		errors.Is(err, source.ErrUnsupported) {
		return fmt.Errorf("%s: %w", err.Error(), kafka.InvalidRequest)
	}
	return errors.New("failed to read the source: " + err.Error())
}

// sourceRanges returns the set of producer id ranges (see image.ProducerIDRange) in which the source reports producers.
// It always includes range 0.
func sourceRanges(ctx context.Context, client *source.Client, topics []source.Topic) map[int64]bool {
	ctx, cancel := context.WithTimeout(ctx, forceTimeout)
	defer cancel()
	var partitions []kafka.TopicPartition
	for _, topic := range topics {
		for i := range topic.Partitions {
			partitions = append(partitions, kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)})
		}
	}
	taken := map[int64]bool{0: true}
	for _, result := range client.Producers(ctx, partitions) {
		for _, producer := range result.Value {
			taken[image.ProducerIDRange(producer.ID)] = true
		}
	}
	return taken
}

// separateProducerIDs moves this cluster to a random higher range of producer ids if its current range is in taken, the
// ranges that the source uses. This keeps local and copied producers from sharing an id.
func (o *Options) separateProducerIDs(ctx context.Context, taken map[int64]bool) error {
	const ranges = 1 << (53 - 32) // keep producer ids below 2^53, so that JavaScript clients represent them exactly
	own := image.ProducerIDRange(o.Metadata.Image().NextProducerID)
	if !taken[own] {
		return nil
	}
	for taken[own] {
		random := kafka.NewUUID()
		own += 1 + int64(binary.BigEndian.Uint32(random[12:]))%max((ranges-own)/4, 1)
	}
	_, err := o.Metadata.Propose(ctx, command.SetNextProducerID{AtLeast: own << 32})
	return err
}
