package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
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

	in        *reader.Source
	continued bool // true after the first plan, so that --every does not repeat the note about -o

	compactionChecked bool // true if the warning about compaction is not needed, or not again

	misfitsNoted bool // true once misfits have been reported; --every then warns only if there are new ones

	telling sync.Mutex // serializes the notes written to stderr
}

func (f *flags) newSession() *session {
	s := &session{flags: f, ctx: f.cmd.Context()}
	s.in = f.NewSource(s.note)
	return s
}

// begin opens the topic and the destination for a new plan. It opens the topic first, so that a wrong topic name leaves
// no directory behind.
func (f *flags) begin(topic string) (*session, error) {
	to, destinationErr := parseDestination(f.to, f.catalog, f.table)
	err := f.check()
	if err == nil {
		err = f.checkPlan()
	}
	if err = cmp.Or(err, destinationErr); err != nil {
		return nil, cli.UsageError(f.cmd, err)
	}
	s := f.newSession()
	s.destination = to
	if f.wantsAll() {
		s.Watermarks = &export.Watermarks{List: s.highWatermarks}
		if f.every == 0 {
			s.Watermarks.Timeout = f.timeout
		}
	}
	if err := s.checkFileName(topic); err != nil {
		return nil, err
	}
	if err = s.openTopic(topic); err == nil {
		err = to.checkOutside(s.in.ClusterID)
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

func (s *session) highWatermarks(ctx context.Context) (map[int32]int64, error) {
	return s.in.Batches.Brokers.HighWatermarks(ctx)
}

func (s *session) close() {
	s.in.Close()
	for _, store := range s.opened {
		_ = store.Close() // committed data is already durable
	}
}

func (s *session) note(format string, args ...any) {
	s.telling.Lock()
	defer s.telling.Unlock()
	fmt.Fprintf(s.flags.cmd.ErrOrStderr(), "firn: %s\n", cli.PrintableLines(fmt.Sprintf(format, args...)))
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

// openTopic connects, and looks up the topic. A repeated export calls it again.
func (s *session) openTopic(topic string) error {
	err := s.in.Open(topic)
	s.in.Batches.Limit(int64(s.flags.limit.BytesFlag))
	s.ctx, s.Source, s.Lineage = s.in.Ctx, s.in.Log, s.in.Lineage
	return err
}
