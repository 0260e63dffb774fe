package erase

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// Request specifies the records to erase. The caller must have authorized it.
type Request struct {
	Topic     string
	List      *keylist.List
	Principal string
	Digest    string // the salted digest of the input file; see keylist.Proof
	// Unreached describes copies of the records that the erasure may miss. The receipt lists them.
	Unreached []string
	// AllRows makes an erasure by offset remove every row that the topic's table has at those offsets.
	AllRows bool
	// Undecodable says what an erasure by field does with doubtful records, such as those that cannot be decoded. If it
	// is empty, such records prevent the erasure.
	Undecodable string
	Unrelated   [][]string // as in keylist.Choices
	// EraseShared lets an erasure by field take the change events that are the only source of another person's row.
	EraseShared bool
	// AllowNoMatch lets an erasure by terms start although it has found no record.
	AllowNoMatch bool
	Notes        []string // warnings for the user
	Table        Table
}

// The values of Request.Undecodable.
const (
	EraseUndecodable = "erase"
	KeepUndecodable  = "keep"
)

// Table is what is known of the topic's table.
type Table struct {
	Excludes func(path []string) bool // whether the rows lack a field; may be nil
	Start    map[int32]int64          // by partition, an offset below which the table has no row
	Next     map[int32]int64          // by partition, the offset at which it continues
}

// orderTimeout limits the time to store an erasure.
const orderTimeout = 2 * time.Minute

// retryFor is how long Start and DryRun retry transient errors. It is long enough to outlast a leader election.
const retryFor = 15 * time.Second

func listPrefix(cluster kafka.UUID) string { return cluster.Hex() + "/erasing/" }

func listKey(cluster kafka.UUID, orderedAt int64, id kafka.UUID) string {
	return fmt.Sprintf("%s%020d-%s.keys", listPrefix(cluster), orderedAt, id.Hex())
}

// Start is Examine, CheckMatches and Order for one topic.
func (r *Eraser) Start(ctx context.Context, request Request) (Status, error) {
	x, err := r.Examine(ctx, request)
	if err == nil {
		err = CheckMatches(x)
	}
	if err != nil {
		return Status{}, err
	}
	return r.Order(ctx, x)
}

// Order begins an erasure of the listed records below the high watermarks. It stores the erasure in the metadata, and
// the cluster carries it out in the background.
func (r *Eraser) Order(ctx context.Context, x *Examined) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	order := image.Erasure{
		ID: kafka.NewUUID(), TopicID: x.topic.ID, Principal: x.Principal, OrderedAt: r.options.Now().UnixMilli(),
		ByOffset: x.List.ByOffset(), Terms: x.List.Terms(), Entries: int64(x.List.Len()), Digest: x.Digest,
		Unreached: x.Unreached,
	}
	order.KeyList = listKey(x.img.ClusterID, order.OrderedAt, order.ID)
	if err := r.putList(ctx, order.KeyList, x.List); err != nil {
		return Status{}, err
	}
	if err := r.store(ctx, order, x); err != nil {
		return Status{}, err
	}
	img := r.options.Metadata.Image()
	e, found := img.Erasure(order.ID)
	if !found {
		return Status{}, fmt.Errorf("erasure %s is not known here yet: %w", order.ID.Hex(), kafka.RequestTimedOut)
	}
	r.options.Logger.Info("started erasure", "erasure", e.ID.Hex(), "topic", e.Topic, "entries", e.Entries)
	// Wait briefly for a checkpoint that includes the erasure. The erasure has started even if the wait fails.
	_ = retry.Do(ctx, untilFinal(), func() error { return r.checkpointed(e.StageIndex, 1) })
	return Describe(img, e), nil
}

func (r *Eraser) putList(ctx context.Context, key string, list *keylist.List) error {
	if err := r.put(ctx, key, list.Encode()); err != nil {
		return fmt.Errorf("store the key list: %w", err)
	}
	return nil
}

// store commits a new erasure to the metadata. If that has certainly failed, it deletes the key list.
func (r *Eraser) store(ctx context.Context, order image.Erasure, x *Examined) error {
	unknown := false
	err := retry.Do(ctx, untilFinal(), func() (err error) {
		if order.Partitions, err = r.highWatermarks(ctx, order.TopicID); err != nil {
			return err
		}
		for i := 0; x.read && i < len(order.Partitions); i++ {
			if p := &order.Partitions[i]; i < len(x.ends) {
				p.End = min(p.End, x.ends[i].End)
			} else {
				p.End = 0
			}
		}
		err = r.propose(ctx, command.StartErasure{Erasure: order})
		unknown = unknown || !isFinal(err) && !errors.Is(err, kafka.FencedLeaderEpoch)
		return err
	})
	switch {
	case err == nil:
		return nil
	case unknown:
		return fmt.Errorf("erasure %s may have started: see `firn erase status`: %w", order.ID.Hex(), err)
	}
	_ = r.deleteList(ctx, order.KeyList) // if this fails, a later erasure deletes the list
	return err
}

func isFinal(err error) bool {
	return err == nil || errors.Is(err, kafka.PolicyViolation) || errors.Is(err, kafka.UnknownTopicID) || isDamage(err) ||
		IsRefusal(err)
}

// untilFinal returns a policy that retries transient errors for up to retryFor.
func untilFinal() retry.Policy {
	return retry.Policy{
		Backoff: retry.Backoff{Min: minRetry / 4, Max: time.Second}, Limit: retry.SinceFailure(retryFor),
		Retriable: func(err error) bool { return !isFinal(err) },
	}
}

// erasable finds a topic, and checks that its records can be erased.
func (r *Eraser) erasable(ctx context.Context, name string) (*image.Image, *image.Topic, error) {
	img, err := r.current(ctx)
	if err != nil {
		return nil, nil, err
	}
	topic, found := img.Topic(name)
	if !found {
		return nil, nil, fmt.Errorf("topic %q does not exist; `firn undo drop` removes a deleted one for good: %w", name,
			kafka.UnknownTopicOrPartition)
	}
	if err := img.CheckErasable(topic.TopicInfo()); err != nil {
		return nil, nil, err
	}
	return img, topic, r.options.Owns(ctx)
}

// highWatermarks asks a topic's leaders for each partition's high watermark and leader epoch, which bound the records
// that an erasure covers.
func (r *Eraser) highWatermarks(ctx context.Context, id kafka.TopicID) ([]image.ErasedPartition, error) {
	topic, found := r.options.Metadata.Image().TopicByID(id)
	if !found {
		return nil, fmt.Errorf("the topic was deleted: %w", kafka.UnknownTopicID)
	}
	requests := map[kafka.BrokerID]logsRequest{}
	for i, p := range topic.Partitions {
		if p.Leader == kafka.NoBroker {
			return nil, fmt.Errorf("partition %d has no leader: %w", i, kafka.LeaderNotAvailable)
		}
		requests[p.Leader] = logsRequest{Topic: id, Ends: append(requests[p.Leader].Ends, int32(i))}
	}
	ctx, cancel := context.WithTimeout(ctx, retryFor)
	defer cancel()
	ends := make([]image.ErasedPartition, len(topic.Partitions))
	for _, result := range logsRPC.CallEach(ctx, r.options.Brokers, requests) {
		if result.Err != nil {
			return nil, fmt.Errorf("get the high watermarks from broker %d: %w", result.Broker, result.Err)
		}
		for i, partition := range requests[result.Broker].Ends {
			ends[partition] = result.Response.Ends[i]
		}
	}
	return ends, nil
}
