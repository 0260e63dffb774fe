package metastore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func (t *transition) applyAttachment(cmd command.Command) (any, error) {
	switch cmd := cmd.(type) {
	case command.Attach:
		return nil, t.attach(cmd)
	case command.Detach:
		return nil, t.detach(cmd.Cluster)
	default:
		return t.followSource(cmd.(command.FollowSource))
	}
}

func (t *transition) attach(cmd command.Attach) error {
	if cmd.Cluster.IsZero() || cmd.Cluster == t.image.ClusterID {
		return fmt.Errorf("cluster %s is not another cluster: %w", cmd.Cluster.Hex(), kafka.InvalidRequest)
	}
	next := image.Attachment{Cluster: cmd.Cluster, Prefix: cmd.Prefix, Current: cmd.Cluster}
	if before, found := t.image.Attachment(cmd.Cluster); found {
		next = *before
	}
	if next.Prefix != cmd.Prefix {
		return fmt.Errorf("cluster %s is already attached with the prefix %q: detach it first to change that: %w",
			cmd.Cluster.Hex(), next.Prefix, kafka.InvalidRequest)
	}
	next.URL, next.Topics = cmd.URL, cmd.Topics
	t.setAttachment(&next)
	return nil
}

func (t *transition) setAttachment(a *image.Attachment) {
	a.Revision = t.index
	t.image, t.delta.AttachmentsChanged = t.image.WithAttachment(a), true
	t.batch.Set(state.SpaceMetadata, topicKey(keyAttachment, a.Cluster), encodeAttachment(a))
}

func (t *transition) detach(cluster kafka.UUID) error {
	if _, found := t.image.Attachment(cluster); !found {
		return fmt.Errorf("cluster %s is not attached: %w", cluster.Hex(), kafka.InvalidRequest)
	}
	for _, topic := range slices.Concat(t.image.AttachedTopics(cluster)) {
		t.removeAttached(cluster, topic.ID)
	}
	t.image, t.delta.AttachmentsChanged = t.image.WithoutAttachment(cluster), true
	t.batch.Delete(state.SpaceMetadata, topicKey(keyAttachment, cluster))
	t.batch.DeleteRange(state.SpaceTier, state.Prefix(topicKey(keySourceGroup, cluster)))
	return nil
}

func encodeAttachment(a *image.Attachment) []byte {
	dst := command.AppendAttach([]byte{recordVersion},
		command.Attach{Cluster: a.Cluster, URL: a.URL, Topics: a.Topics, Prefix: a.Prefix})
	dst = command.AppendString(append(dst, a.Current[:]...), a.Checkpoint)
	return binary.AppendUvarint(binary.AppendVarint(dst, a.CheckpointAt), a.Revision)
}

func (l *loader) loadAttachments() error {
	return l.metadata.Scan([]byte{keyAttachment}, func(_, value []byte) error {
		a, err := parseRecord("an attachment", value, func(c *command.Cursor) *image.Attachment {
			spec := c.Attach()
			return &image.Attachment{
				Cluster: spec.Cluster, URL: spec.URL, Topics: spec.Topics, Prefix: spec.Prefix,
				Current: c.UUID(), Checkpoint: c.String(), CheckpointAt: c.Int64(), Revision: c.Uvarint(),
			}
		})
		if err == nil {
			l.image = l.image.WithAttachment(a)
		}
		return err
	})
}

func sourceGroupKey(cluster kafka.UUID, group string) []byte {
	return command.AppendString(topicKey(keySourceGroup, cluster), group)
}

// SourceCommits returns the offsets that all groups have committed in cluster, the source of a read replica.
func (s *Store) SourceCommits(cluster kafka.UUID) ([]command.SourceCommits, error) {
	return s.sourceCommits(topicKey(keySourceGroup, cluster))
}

// SourceCommitsOf is like SourceCommits, but for one group.
func (s *Store) SourceCommitsOf(cluster kafka.UUID, group string) ([]command.SourceCommits, error) {
	return s.sourceCommits(sourceGroupKey(cluster, group))
}

func (s *Store) sourceCommits(prefix []byte) (all []command.SourceCommits, err error) {
	err = s.scanTier(prefix, func(key, value []byte) error {
		c := command.NewCursor(key[topicKeySize:])
		offsets, err := parseSavedOffsets(value)
		all = append(all, command.SourceCommits{Group: c.String(), TopicID: c.UUID(), Offsets: offsets})
		return errors.Join(err, c.Finish())
	})
	if err != nil {
		return nil, fmt.Errorf("read the committed offsets of an attached cluster: %w", err)
	}
	return all, nil
}
