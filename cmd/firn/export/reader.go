package export

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/skip"
	"github.com/firnlog/firn/table/export"
)

// SourceFlags are the export's flags for choosing a source and offsets, for reuse by other commands.
type SourceFlags struct {
	Registry *cli.RegistryFlag
	flags    *flags
}

// AddSourceFlags adds the SourceFlags to a command whose only argument is the topic.
func AddSourceFlags(cmd *cobra.Command) *SourceFlags {
	f := newFlags(cmd)
	f.addSourceFlags()
	f.addLeaseFlag()
	cmd.Flags().StringVar(&f.scratch, "scratch", "", "`DIR` for temporary files (default $TMPDIR)")
	cmd.Flags().StringVarP(&f.offset, "offset", "o", "start", records.OffsetRangeHelp)
	cmd.Flags().Int32SliceVarP(&f.partitions, "partitions", "p", nil, "read only these partitions")
	cmd.ValidArgsFunction = cli.CompleteTopics(f.brokers, 1)
	return &SourceFlags{Registry: f.registry, flags: f}
}

// Reader reads the committed batches of a topic as an export does.
type Reader struct {
	export.Source
	export.Lineage
	Ctx        context.Context // ends with the command, or when the cluster stays unreachable
	Client     *cli.Session    // nil with --no-broker
	Topic      string
	TopicID    kafka.TopicID
	ClusterID  kafka.UUID
	Partitions int

	session *session
}

// Open validates the flags, and returns a Reader for a topic, which outlasts an outage of at least the given length.
// The caller must close it.
func (f *SourceFlags) Open(topic string, outage time.Duration) (*Reader, error) {
	f.flags.brokers.UnreachableTimeout = max(f.flags.brokers.UnreachableTimeout, outage)
	s := &session{flags: f.flags, ctx: f.flags.cmd.Context(), countRecords: true}
	err := s.flags.check()
	if err == nil {
		s.flags.offsets, err = records.ParseOffsetRange(s.flags.offset, time.Now())
	}
	if err != nil {
		return nil, cli.UsageError(s.flags.cmd, err)
	}
	cli.NoteTimeRange(s.flags.cmd.ErrOrStderr(), s.flags.offsets)
	if err = s.openTopic(topic); err == nil {
		err = s.checkPartitions()
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return &Reader{
		Source: s.Source, Lineage: s.Lineage, Ctx: s.ctx, Client: s.client, Topic: topic, TopicID: s.topicID,
		ClusterID: s.clusterID, Partitions: s.partitions, session: s,
	}, nil
}

// Wanted returns the offset ranges that the flags and a time window currently select.
func (r *Reader) Wanted(window records.Window) ([]export.Wanted, error) {
	r.session.source.Window = window
	return r.session.wanted()
}

// Prepare tries to pin the topic's remote segments, starting at each partition's offset in from, unless --no-broker or
// --from-brokers is set. It also sets the time window; reads may skip records outside it. It releases any
// earlier pin, and must not be called during a read.
func (r *Reader) Prepare(window records.Window, from map[int32]int64) error {
	r.session.Release()
	r.session.source.Window = window
	return r.session.takePin(from)
}

// Find makes reads also skip what the topic's index rules out for a lookup. Call it after Prepare.
func (r *Reader) Find(lookup skip.Lookup, ranges []export.Range) (records.Scope, error) {
	return r.session.source.Find(r.Ctx, lookup, ranges)
}

// RenewPin renews the pin if a quarter of --lease has passed since the last renewal, and otherwise returns at once. Its
// only error is ErrPinExpired, after which Prepare takes a new pin. Other failures are warnings, and a later call tries
// again. It may be called during reads, but not concurrently with itself, Prepare or Close.
func (r *Reader) RenewPin() error { return r.session.renewPin(r.Ctx) }

// CompactionWarning returns a warning if the topic is compacted and the read ends in the past, because of the window,
// -o or --no-broker. Otherwise it returns "".
func (r *Reader) CompactionWarning(window records.Window) string {
	return r.session.compactionWarning(window)
}

// ScratchDir returns the directory for temporary files.
func (r *Reader) ScratchDir() string { return cmp.Or(r.session.flags.scratch, os.TempDir()) }

// Close releases the pin and the connections.
func (r *Reader) Close() {
	r.session.Release()
	r.session.close()
}
