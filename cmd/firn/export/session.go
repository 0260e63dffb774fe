package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// session is the state of a running export command, including its open topic and destination.
type session struct {
	export.Export
	flags       *flags
	ctx         context.Context
	destination destination
	catalog     *catalog.Handle // nil for plain files
	opened      []io.Closer

	topic      string
	topicID    kafka.TopicID
	partitions int
	clusterID  kafka.UUID
	source     source.Topic
	client     *cli.Session       // nil with --no-broker
	snapshot   *bulk.Snapshot     // set only with --no-broker
	bucket     *objectstore.Store // nil until it is needed
	pin        *view.Pin          // the pin of the uncommitted plan, or nil
	continued  bool               // true after the first plan, so that --every does not repeat the note about -o

	renewAt       time.Time // when the pin is next renewed; zero for a pin that another process took
	renewalFailed bool      // true if the last renewal failed

	compactionChecked bool // true if the warning about compaction is not needed, or not again

	misfitsNoted bool // true once misfits have been reported; --every then warns only if there are new ones

	telling sync.Mutex // serializes the notes written to stderr

	countRecords bool // -o -N counts committed records instead of offsets
}

// begin opens the topic and the destination for a new plan. It opens the topic first, so that a wrong topic name leaves
// no directory behind.
func (f *flags) begin(topic string) (*session, error) {
	to, err := parseDestination(f.to, f.catalog, f.table)
	if err = cmp.Or(f.check(), f.checkPlan(), err); err != nil {
		return nil, cli.UsageError(f.cmd, err)
	}
	s := &session{flags: f, ctx: f.cmd.Context(), destination: to}
	if err := s.checkFileName(topic); err != nil {
		return nil, err
	}
	if err = s.openTopic(topic); err == nil {
		err = to.checkOutside(s.clusterID)
	}
	if err == nil {
		err = s.openDestination()
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) close() {
	if s.client != nil {
		s.client.Close()
	}
	for _, store := range s.opened {
		_ = store.Close() // committed data is already durable
	}
}

func (s *session) note(format string, args ...any) {
	s.telling.Lock()
	defer s.telling.Unlock()
	fmt.Fprintf(s.flags.cmd.ErrOrStderr(), "firn: %s\n", fmt.Sprintf(format, args...))
}

// explain replaces context.Canceled with its cause, such as an unreachable cluster.
func (s *session) explain(err error) error {
	if s.ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return context.Cause(s.ctx)
	}
	return explainWhere(err)
}

func (s *session) openDestination() error {
	s.FS, s.Scratch = vfs.OS(), cmp.Or(s.flags.scratch, s.destination.scratch())
	s.Runner, s.IsDead, s.Note, s.Watch = thisRunner(), isDead, s.note, s.watchWriting
	s.Filtering.Unlimited, s.Filtering.SkipErrors = true, s.flags.skipWhereErrors
	s.Compaction, s.Schemas, s.Overlap = s.compaction, s.schemas, objectstore.MaxRequests
	if s.destination.catalog != "" {
		return s.openTable()
	}
	store, err := open.AsGuest(s.ctx, s.destination.url.String(), export.LedgerDir,
		storeDependencies(s.flags.cmd.ErrOrStderr()))
	if err != nil {
		return err
	}
	isTable, err := s.isTable(store)
	if err == nil && isTable {
		_ = store.Close() // nothing was written
		return s.openTable()
	}
	s.opened, s.Ledger.Bucket = append(s.opened, store), store
	if err == nil && s.flags.changed("maintain") {
		return cli.UsageError(s.flags.cmd, errors.New("--maintain requires an Iceberg table: add --iceberg"))
	}
	return err
}

// reopenTopic reconnects and looks up the topic again before a repeated export. Since the last export, the client may
// have given up on an unreachable cluster, or the topic may have changed.
func (s *session) reopenTopic() error {
	if s.client != nil {
		s.client.Close()
	}
	s.ctx, s.client, s.pin, s.source = s.flags.cmd.Context(), nil, nil, source.Topic{}
	if s.flags.noBroker {
		s.clusterID = kafka.UUID{}
	}
	return s.openTopic(s.topic)
}

func (s *session) openTopic(topic string) (err error) {
	cli.LowerPriority(s.ctx)
	s.topic, s.Source, s.source.Detour = topic, &s.source, s.noteDetour
	s.source.Limit(int64(s.flags.limit.BytesFlag))
	if s.flags.noBroker {
		return s.openCheckpoint()
	}
	if s.client, err = s.flags.brokers.Connect(s.ctx); err != nil {
		return err
	}
	s.ctx = s.client.Ctx
	found, err := records.FindTopics(s.ctx, s.client.Admin, []string{topic})
	if err != nil {
		return err
	}
	cluster, err := s.client.Admin.BrokerMetadata(s.ctx)
	if err != nil {
		return err
	}
	// An id that is not a UUID, from a cluster other than firn, is ignored.
	s.clusterID, _ = kafka.ParseUUID(cluster.Cluster)
	s.topicID, s.partitions = kafka.TopicID(found[topic].ID), len(found[topic].Partitions)
	s.source.Brokers = &source.Brokers{
		Client: s.client.Client, Topic: topic, TopicID: s.topicID, StallTimeout: s.flags.brokers.UnreachableTimeout,
	}
	s.Lineage = s.source.Brokers
	return nil
}

// openCheckpoint finds the topic in the bucket's checkpoint, without contacting a broker.
func (s *session) openCheckpoint() (err error) {
	if s.flags.cluster != "" {
		if s.clusterID, err = checkpoint.ParseClusterID(s.flags.cluster); err != nil {
			return fmt.Errorf("--cluster: %w", err)
		}
	}
	if err := s.openBucket(s.flags.store); err != nil {
		return err
	}
	s.source.Renew = func(ctx context.Context) (*bulk.Snapshot, error) {
		return bulk.FromBucket(ctx, s.bucket, s.clusterID, s.topic)
	}
	if s.snapshot, err = s.source.Renew(s.ctx); err != nil {
		return err
	}
	for _, damaged := range s.snapshot.Damaged {
		s.note("skipped: %s", damaged)
	}
	s.clusterID, s.topicID, s.partitions = s.snapshot.ClusterID, s.snapshot.TopicID, len(s.snapshot.Partitions)
	s.source.Use(s.bucket, s.snapshot)
	s.Lineage = source.Uploaded{Snapshot: s.snapshot}
	return nil
}
