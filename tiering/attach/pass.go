package attach

import (
	"cmp"
	"context"
	"errors"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/pattern"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

var errNoBroker = errors.New("no broker is running")

// pass applies one checkpoint of the source. It proposes the differences from this cluster's metadata, so it can be
// repeated after any failure.
type pass struct {
	options    *Options
	bucket     objectstore.Bucket
	attachment *image.Attachment
	read       *checkpoint.Checkpoint
	wanted     []*checkpoint.Topic
	forward    map[kafka.TopicIDPartition][]command.SegmentEntry // segments uploaded after the checkpoint
	repeated   bool                                              // true if an earlier pass has applied the same checkpoint
	complete   []*checkpoint.Topic                               // topics fully applied by the last pass; nil if outdated

	revision   uint64 // the attachment's current revision
	skipped    []Skipped
	added      bool  // true if the pass adds partitions that were not served before
	unfinished bool  // true if topics or leader epochs were skipped, so that the checkpoint must be applied again
	tailErr    error // why leader epochs could not be read
}

func newPass(options *Options, bucket objectstore.Bucket, a *image.Attachment, read *checkpoint.Checkpoint) (
	*pass, error,
) {
	matcher, err := pattern.CompileWhole(cmp.Or(a.Topics, ".*"))
	if err != nil {
		return nil, err
	}
	p := &pass{options: options, bucket: bucket, attachment: a, read: read, revision: a.Revision}
	for i := range read.Topics {
		switch topic := &read.Topics[i]; {
		case topic.Name != settings.RegistryTopic && !matcher.MatchString(topic.Name):
		case settings.IsTiered(topic.Configs):
			p.wanted = append(p.wanted, topic)
		default:
			p.skipped = append(p.skipped, Skipped{Topic: topic.Name, Reason: "it does not use tiered storage at the source"})
		}
	}
	return p, nil
}

// apply proposes the commands that make the metadata match the checkpoint. It removes topics first, to free their
// names.
func (p *pass) apply(ctx context.Context) error {
	if gone := p.gone(p.options.Metadata.Image()); len(gone.Removed)+len(gone.Suspended) > 0 {
		if err := p.propose(ctx, gone); err != nil {
			return err
		}
	}
	img := p.options.Metadata.Image()
	if err := p.options.AwaitItems(ctx); err != nil {
		return err
	}
	brokers := controller.AttachedBrokers(img)
	if len(brokers) == 0 {
		return errNoBroker
	}
	p.skipConflicts(img)
	known, err := p.options.Metadata.SourceCommits(p.attachment.Cluster)
	if err != nil {
		return err
	}
	manifests, err := p.changedManifests(ctx, img)
	if err != nil {
		return err
	}
	commands := split(changedCommits(known, p.read.Groups, p.wanted), p.changedTopics(img, brokers), manifests)
	if len(commands) == 0 && p.attachment.Checkpoint != p.read.Root.Key() {
		commands = []command.FollowSource{{}}
	}
	for _, cmd := range commands {
		if err := p.propose(ctx, cmd); err != nil {
			return err
		}
	}
	// Check again, because a client may have created a conflicting topic meanwhile.
	p.skipConflicts(p.options.Metadata.Image())
	return nil
}

func (p *pass) propose(ctx context.Context, cmd command.FollowSource) error {
	cmd.Cluster, cmd.Revision = p.attachment.Cluster, p.revision
	cmd.Current, cmd.Checkpoint, cmd.CheckpointAt = p.read.Root.ClusterID, p.read.Root.Key(), p.read.Root.WrittenAt
	result, err := p.options.Metadata.Propose(ctx, cmd)
	if err == nil {
		p.revision = uint64(result.(int64))
	}
	return err
}

// maxCommandBytes is the approximate size at which split starts another FollowSource command.
const maxCommandBytes = 512 << 10

// split packs changes into commands of about maxCommandBytes. Committed offsets come first, so that no consumer sees a
// topic without them.
func split(commits []command.SourceCommits, topics []command.AttachedTopic, manifests []command.AttachedManifest) (
	commands []command.FollowSource,
) {
	const fixedBytes = 64
	size := maxCommandBytes
	next := func(bytes int) *command.FollowSource {
		if size >= maxCommandBytes {
			commands, size = append(commands, command.FollowSource{}), 0
		}
		size += fixedBytes + bytes
		return &commands[len(commands)-1]
	}
	for _, one := range commits {
		cmd := next(len(one.Group) + len(command.AppendSavedOffsets(nil, one.Offsets)))
		cmd.Commits = append(cmd.Commits, one)
	}
	for i, one := range topics {
		cmd := next(len(command.AppendAttachedTopics(nil, topics[i:i+1])))
		cmd.Topics = append(cmd.Topics, one)
	}
	for _, one := range manifests {
		cmd := next(len(one.Items)*command.ReferenceSize + len(command.AppendEpochStarts(nil, one.Epochs)))
		cmd.Manifests = append(cmd.Manifests, one)
	}
	return commands
}
