package convert

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/upload"
)

const (
	// One pass converts at most passPartitions partitions and passBytes bytes; a larger partition gets its own pass. These
	// limits bound the open files, memory and scratch disk space.
	passPartitions = 500
	passBytes      = 4 << 30
	// parallelUploads bounds the partitions that are packed and uploaded at a time.
	parallelUploads = 16
	// uploadDeadline ends an upload that makes no progress.
	uploadDeadline = 5 * time.Minute
)

// Options are the dependencies of a conversion. All are required, except for Progress.
type Options struct {
	Logger *slog.Logger
	Bucket objectstore.Bucket
	FS     vfs.FS
	Dir    string // holds the scratch logs; emptied before each pass, and removed at the end
	// Store keeps the state of the scratch logs. It must be empty.
	Store storage.Store
	// MergeBytes is firn.tier.merge.bytes.
	MergeBytes int64
	// AllowDamaged converts each partition up to its first missing or corrupt part, instead of failing.
	AllowDamaged bool
	// Progress is called with the bytes converted so far and in total. A byte counts half when it is read, and half when
	// it is uploaded.
	Progress func(done, total int64)
}

// ErrDamaged is returned if a missing or corrupt backup object leaves a partition incomplete, unless
// Options.AllowDamaged is set.
var ErrDamaged = errors.New("the backup is damaged")

// ScratchBytes estimates the disk space that a conversion needs.
func ScratchBytes(b *restore.Backup) (most int64) {
	for _, pass := range passes(b.Conversions) {
		most = max(most, (&restore.Backup{Conversions: pass}).Bytes())
	}
	return most
}

// passes divides the conversions into passes. It keeps their order, which matches the order of partitions within backup
// objects, so that each pass reads adjacent byte ranges.
func passes(all []restore.Conversion) (passes [][]restore.Conversion) {
	var size int64
	for _, c := range all {
		more := c.Entry.BytesFrom(c.From)
		if n := len(passes); n == 0 || len(passes[n-1]) == passPartitions || size+more > passBytes {
			passes, size = append(passes, nil), 0
		}
		passes[len(passes)-1], size = append(passes[len(passes)-1], c), size+more
	}
	return passes
}

// Run converts a plan's backup into remote segments. For each partition that it cannot fully convert, it sets Problem
// in the restore point's entry.
func Run(ctx context.Context, options Options, plan *restore.Plan) error {
	c := &converter{
		options: options, cluster: plan.Cluster, layers: plan.Layers(), point: plan.Backup.Point,
		noteDamage: plan.Backup.NoteDamage, upload: newUploader(options, plan).UploadScratch,
		total: 2 * plan.Backup.Bytes(),
	}
	return c.run(ctx, plan.Backup.Conversions)
}

func (c *converter) run(ctx context.Context, conversions []restore.Conversion) (err error) {
	defer func() { err = errors.Join(err, c.options.FS.RemoveAll(c.options.Dir)) }()
	for _, pass := range passes(conversions) {
		if err := c.pass(ctx, pass); err != nil {
			return err
		}
	}
	return nil
}

type uploadFunc func(context.Context, upload.Scratch, *rand.Rand) error

type converter struct {
	options    Options
	cluster    kafka.UUID
	layers     settings.BrokerLayers
	point      *backup.Point
	noteDamage func(*backup.DamageError)
	upload     uploadFunc

	mu          sync.Mutex // guards the fields below
	done, total int64
}

func (c *converter) advance(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done = min(c.done+bytes, c.total)
	if c.options.Progress != nil {
		c.options.Progress(c.done/2, c.total/2)
	}
}

func (c *converter) pass(ctx context.Context, conversions []restore.Conversion) (err error) {
	if err := c.options.FS.RemoveAll(c.options.Dir); err != nil {
		return fmt.Errorf("empty the scratch directory: %w", err)
	}
	logs, err := storage.NewManager(storage.ManagerOptions{
		FS: c.options.FS, Dirs: []storage.Directory{{Path: path.Join(c.options.Dir, "logs")}},
		Owner: storage.Owner{ClusterID: c.cluster}, Store: c.options.Store, Policy: storage.FlushOS,
		// Transaction markers and append times must not make the records look newer than the restore point.
		Now: func() time.Time { return time.UnixMilli(c.point.At) },
	})
	if err != nil {
		return fmt.Errorf("create the scratch logs: %w", err)
	}
	defer func() { err = errors.Join(err, logs.Close()) }()
	scratches, err := c.create(logs, conversions)
	if err == nil {
		err = c.fill(ctx, scratches)
	}
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelUploads)
	for _, s := range scratches {
		group.Go(func() error {
			if err := s.upload(ctx, c.upload); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			c.advance(s.log.Size())
			return nil
		})
	}
	return group.Wait()
}

func (c *converter) create(logs *storage.Manager, conversions []restore.Conversion) ([]*scratch, error) {
	scratches, wanted := make([]*scratch, len(conversions)), make([]storage.NewLog, len(conversions))
	for i, conversion := range conversions {
		scratches[i], wanted[i] = newScratch(conversion, c.layers)
	}
	for i, created := range logs.CreateAll(wanted) {
		if created.Err != nil {
			return nil, fmt.Errorf("create the scratch logs: %w", created.Err)
		}
		scratches[i].log = created.Log
		created.Log.Follow(scratches[i].epoch)
	}
	return scratches, nil
}

// fill appends the batches of the backup objects to the scratch logs.
func (c *converter) fill(ctx context.Context, scratches []*scratch) error {
	byID, from := map[kafka.TopicIDPartition]*scratch{}, map[kafka.TopicIDPartition]int64{}
	for _, s := range scratches {
		byID[s.Entry.Partition], from[s.Entry.Partition] = s, s.From
	}
	var damage *backup.DamageError
	location := backup.Location{Bucket: c.options.Bucket, Cluster: c.cluster}
	err := location.Read(ctx, c.point, from, backup.Reader{
		Part: func(part backup.Part, data []byte) error {
			c.advance(int64(len(data)))
			return byID[part.Partition].append(part, data)
		},
		Damage: func(found *backup.DamageError) error {
			damage = found
			c.noteDamage(found)
			return nil
		},
	})
	for _, s := range scratches {
		if err == nil && s.finish() && damage != nil && !c.options.AllowDamaged {
			err = fmt.Errorf("%w: %w", ErrDamaged, damage)
		}
	}
	return err
}
