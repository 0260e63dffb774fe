//go:build integration

package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// view returns the metadata of a running node of the replica, its attachment, and the source's newest checkpoint.
func (c *replicaCluster) view(a *actor) (*image.Image, *image.Attachment, *checkpoint.Checkpoint, error) {
	process := oneOf(a.random, c.nodes...).process.Load()
	if process == nil {
		return nil, nil, nil, errors.New("the node is down")
	}
	img := product.Inspect(process).Image()
	if len(img.Attachments()) != 1 {
		return nil, nil, nil, errors.New("the cluster is not attached")
	}
	attachment := img.Attachments()[0]
	saved, err := checkpoint.Read(a.ended, a.bucket, attachment.Current)
	if err == nil && saved.Root.Key() != attachment.Checkpoint {
		err = fmt.Errorf("it has applied %q, not %s", attachment.Checkpoint, saved.Root.Key())
	}
	return img, attachment, saved, err
}

// compareAttached returns an error unless an attached partition shows what its source's checkpoint does. It may have
// segments that were uploaded since.
func compareAttached(got, want *image.Partition) error {
	tier := cmp.Or(want.Tier, &image.TierState{})
	if got.Tier == nil {
		return errors.New("it has no manifest")
	}
	start := min(tier.VisibleStart(), got.Tier.End)
	if got.Epoch < want.Epoch || got.Tier.End < tier.End || got.Tier.Start < start ||
		got.Tier.End == tier.End && got.Tier.Start != start {
		return fmt.Errorf("it has %+v in epoch %d, and the checkpoint %+v in epoch %d", *got.Tier, got.Epoch, *tier, want.Epoch)
	}
	return nil
}

// checkLastChange checks the partitions that the replica's last command has changed.
func (c *replicaCluster) checkLastChange(a *actor) {
	img, attachment, saved, err := c.view(a)
	if err != nil {
		return
	}
	for _, p := range placedIn(img) {
		if want, found := saved.Image().PartitionByID(p.id); found && p.Tier != nil && p.Tier.Version == int64(attachment.Revision) {
			a.must(fmt.Sprint("follow ", p.name()), compareAttached(p.Partition, want))
		}
	}
}

// checkCaughtUp requires the replica to have exactly the tiered topics of the quiet cluster, and to serve each to its
// end with no record that the source's manifest lacks.
func (c *replicaCluster) checkCaughtUp(a *actor) {
	a.within(3*time.Minute, "the read replica has the source's topics", func() error {
		img, _, saved, err := c.view(a)
		if err != nil {
			return err
		}
		tiered := 0
		for topic := range saved.Image().Topics() {
			if !settings.IsTiered(topic.Configs) {
				continue
			}
			tiered++
			got, found := img.TopicByID(topic.ID)
			if !found || len(got.Partitions) < len(topic.Partitions) {
				return fmt.Errorf("it lacks partitions of %s", topic.Name)
			}
			for i, want := range topic.Partitions {
				if err := compareAttached(got.Partitions[i], want); err != nil {
					return fmt.Errorf("%s-%d: %w", topic.Name, i, err)
				}
			}
		}
		if img.TopicCount() != tiered {
			return fmt.Errorf("it has %d topics instead of %d", img.TopicCount(), tiered)
		}
		return nil
	})
	client := c.client(a)
	defer client.Close()
	for _, p := range a.allPartitions() {
		a.within(3*time.Minute, fmt.Sprint("the read replica serves ", p), func() error { return c.compareRecords(a, client, p) })
	}
}

func (c *replicaCluster) compareRecords(a *actor, client *rawClient, p *partition) error {
	source := oneOf(a.random, a.brokers()...).serving()
	img := product.Inspect(source).Image()
	topic, _ := img.TopicInfoByID(p.id.ID)
	spec, found := img.PartitionByID(p.id)
	if !found || spec.Tier == nil || !settings.IsTiered(topic.Configs) {
		return nil
	}
	remote, err := a.readRemote(source, p.id, 0)
	if err != nil {
		return err
	}
	stored, err := remote.records()
	a.must(fmt.Sprint("decode the remote part of ", p), err)
	read, err := client.scan(a, p, false)
	judgeReplayed(a, p, read)
	if err != nil {
		return err
	}
	var got, want []int64
	for _, r := range stored {
		if r.offset >= spec.Tier.VisibleStart() {
			want = append(want, r.offset)
		}
	}
	for _, r := range read.records {
		if r.Offset < spec.Tier.End {
			got = append(got, r.Offset)
		}
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("it serves the offsets %v, and the source's manifest has %v", got, want)
	}
	return nil
}
