package pack

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Options are the dependencies of a Packer.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	Image      func() *image.Image
	Layers     func(*image.Image) settings.BrokerLayers
	// WillMerge reports whether a merge is expected to replace an object.
	WillMerge func(*settings.TopicConfig, command.SegmentEntry) bool
	Now       func() time.Time // the wall clock
	Heavy     *heavy.Budget    // paces compression; it may be nil
	FS        vfs.FS
	Dir       string // directory for temporary files; the caller empties it at startup
	// LeaveBytes is the space that must stay free on the disk of Dir.
	LeaveBytes int64
}

// Packer prepares segment objects for upload, compressing them where allowed. It is safe for concurrent use. A nil
// Packer leaves them uncompressed.
type Packer struct {
	options  Options
	codec    *segment.Codec
	skipped  *prometheus.CounterVec
	warnings limit.Log

	postponed Postponed
}

// Metric labels for the reason why an object is compressed less than its topic's settings ask.
const (
	reasonBehind  = "behind"
	reasonFailed  = "failed"
	reasonColumns = "columns" // the columns of a chunk failed their check
)

// InColumns reports whether a topic's new objects are stored in columns.
func (p *Packer) InColumns(id kafka.TopicID) bool {
	if p == nil {
		return false
	}
	img := p.options.Image()
	topic, found := img.TopicInfoByID(id)
	cfg, err := settings.ResolveTopic(topic.Configs, p.options.Layers(img).Lookup)
	return found && err == nil && cfg.PackColumns
}

// New returns a Packer.
func New(options Options) *Packer {
	p := &Packer{
		options: options, codec: segment.NewCodec(options.Heavy), warnings: limit.Log{Lines: 1, Interval: time.Minute},
		skipped: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "firn_tier_pack_skipped_total",
			Help: "Objects that were not packed because uploads were behind or packing failed, or whose columns failed.",
		}, []string{"reason"}),
	}
	p.skipped.WithLabelValues(reasonBehind)
	p.skipped.WithLabelValues(reasonFailed)
	p.skipped.WithLabelValues(reasonColumns)
	if options.Registerer != nil {
		options.Registerer.MustRegister(p.skipped)
	}
	return p
}

// Postponed returns the offset ranges that were uploaded uncompressed and still need packing.
func (p *Packer) Postponed() *Postponed { return &p.postponed }

// Hints are the uploader's inputs to the decision whether to compress an object.
type Hints struct {
	Behind bool // uploads are behind, so there is no time for packing
	// Hurried, if set, is the time from which the remaining chunks use zstd, so that uploads do not fall behind.
	Hurried        time.Time
	Incompressible bool // the partition's previous object did not compress
}

// Prepared is an object that is ready for upload, packed or not. The caller must call Release after the upload.
type Prepared struct {
	*segment.Object
	Options objectstore.PutOptions
	// Incompressible is true if the object did not compress, and is large enough to suggest that the partition's next
	// object will not either.
	Incompressible bool
	// Skipped is true if packing failed, or if there was no time for it or for columns, so packing the object later may
	// still shrink it.
	Skipped bool
	// Failure is the error that prevented packing, or nil.
	Failure error
	scratch *scratch
}

// Release removes the temporary file that holds the compressed chunks, if there is one.
func (p *Prepared) Release() {
	if p.scratch != nil {
		p.scratch.remove()
	}
}

// Prepare chooses an object's PutOptions, and tries to pack the object if its topic's settings allow that and
// hints.Behind is false.
func (p *Packer) Prepare(ctx context.Context, object *segment.Object, hints Hints) *Prepared {
	prepared := &Prepared{Object: object}
	if p != nil {
		p.apply(ctx, prepared, hints)
	}
	prepared.Options.CRC32C, prepared.Options.HasCRC32C = prepared.CRC32C(), true
	return prepared
}

func (p *Packer) apply(ctx context.Context, prepared *Prepared, hints Hints) {
	img := p.options.Image()
	topic, found := img.TopicInfoByID(prepared.Tail.Partition.ID)
	deleted, isLast := img.Deleted(prepared.Tail.Partition.ID)
	if isLast {
		topic = deleted.Topic.TopicInfo()
	} else if !found {
		return
	}
	cfg, err := settings.ResolveTopic(topic.Configs, p.options.Layers(img).Lookup)
	if err != nil {
		return // the uploader reports invalid settings
	}
	prepared.Options.Segment = true
	// Leave Lifetime zero for an object that will soon be deleted: one that a merge will replace, or one of a deleted
	// topic whose objects are not kept.
	if entry := prepared.Tail.Entry(); (!isLast || deleted.Kept) && !p.options.WillMerge(&cfg, entry) {
		prepared.Options.Lifetime = lifetime(&cfg, entry, p.options.Now().UnixMilli())
	}
	switch {
	case !cfg.RemotePack:
	case hints.Behind:
		p.skipped.WithLabelValues(reasonBehind).Inc()
		prepared.Skipped = true
	default:
		p.pack(ctx, prepared, hints, cfg.PackColumns)
	}
}

func (p *Packer) pack(ctx context.Context, prepared *Prepared, hints Hints, columns bool) {
	packing := ctx
	if deadline, limited := ctx.Deadline(); limited { // leave half of the time for the upload
		var cancel context.CancelFunc
		packing, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
		if half := time.Now().Add(time.Until(deadline) / 4); hints.Hurried.IsZero() || half.Before(hints.Hurried) {
			hints.Hurried = half
		}
	}
	var hurried bool
	var fault error
	options := segment.PackOptions{OnFault: func(err error) { fault = err }, Columns: func() bool {
		hurried = columns && !hints.Hurried.IsZero() && time.Now().After(hints.Hurried)
		return columns && !hurried
	}}
	if hints.Incompressible {
		options.Misses = segment.MaxMisses
	}
	file := &scratch{options: &p.options, name: path.Join(p.options.Dir, prepared.Tail.UploadID.Hex()+".packed")}
	packed, err := p.codec.Pack(packing, prepared.Object, file, options)
	if err == nil {
		prepared.Object, prepared.scratch, prepared.Skipped = packed, file, hurried && !packed.Tail.HasColumns
		prepared.Incompressible = !packed.Tail.IsPacked() && len(packed.Tail.Checksums) >= segment.MaxMisses
		if fault != nil {
			p.warn(prepared, reasonColumns, "failed to store a chunk in columns; it is stored with zstd", fault)
		}
		return
	}
	file.remove()
	prepared.Skipped, prepared.Failure = true, fmt.Errorf("pack the segment: %w", err)
	if ctx.Err() == nil {
		p.warn(prepared, reasonFailed, "failed to pack a segment; it is stored uncompressed", err)
	}
}

func (p *Packer) warn(prepared *Prepared, reason, message string, err error) {
	p.skipped.WithLabelValues(reason).Inc()
	if allowed, suppressed := p.warnings.Allow(); allowed {
		name := kafka.TopicPartition{Topic: prepared.Tail.Topic, Partition: prepared.Tail.Partition.Partition}
		p.options.Logger.Warn(message, "partition", name.String(),
			"base", prepared.Tail.BaseOffset, "suppressed", suppressed, "err", err)
	}
}
