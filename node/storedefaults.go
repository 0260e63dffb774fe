package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
)

const (
	// defaultBackupInterval is the backup interval of a cluster with an object store. A restore then loses at most ten
	// seconds of records, if a round takes less than five.
	defaultBackupInterval = 5 * time.Second
	// lockedBucketKey is set under image.DefaultsName if the bucket locked new objects when the backup would have come on.
	lockedBucketKey = "bucket.locked"
	// storeDefaultsTimeout limits the first attempt to apply the defaults, which blocks the node's start.
	storeDefaultsTimeout = 2 * time.Second
)

// storeDefaults enables the backup and makes the existing topics tiered, once all brokers have verified the same object
// store. The controller does each once, and notes that in the metadata, so it makes no difference whether the cluster
// is new, was upgraded, or got its store later.
type storeDefaults struct {
	base      *base.Base
	proof     *owner.Proof
	unguarded objectstore.Bucket
	verified  bool
}

// start makes a first attempt, so that a single node has the defaults before it serves, and continues in the
// background.
func (s *storeDefaults) start(ctx context.Context, parts *lifecycle.Parts) {
	if b := s.base; b.Restoring || s.proof.URL == "" || !mindsOccupants(&b.Config) {
		return
	}
	changed := make(chan struct{}, 1)
	s.base.Meta.Watch(func(_ *image.Image, delta image.Delta) {
		ofBroker := func(resource image.ConfigResource) bool { return !resource.Topic }
		if delta.Reset || delta.ControllerChanged || delta.FeaturesChanged || len(delta.BrokersChanged) > 0 ||
			slices.ContainsFunc(delta.ConfigsChanged, ofBroker) {
			retry.Wake(changed)
		}
	})
	first, cancel := context.WithTimeout(ctx, storeDefaultsTimeout)
	defer cancel()
	err := s.apply(first)
	parts.Run("the object store's defaults", func(ctx context.Context) error {
		backoff := retry.Backoff{Min: time.Second, Max: defaultBackupInterval}
		for ; ; err = s.apply(ctx) {
			var again <-chan time.Time
			switch {
			case errors.Is(err, owner.ErrOtherStore): // only a restart with another URL helps
				s.base.Logger.Error("failed to verify the object store, so the continuous backup and tiered storage are not "+
					"enabled by default", "err", err)
			case err != nil: // the health report shows an outage of the store or the quorum
				s.base.Logger.Debug("failed to apply the defaults of the object store, retrying", "err", err)
				again = time.After(backoff.Next())
			}
			select {
			case <-changed:
			case <-again:
			case <-ctx.Done():
				return nil
			}
		}
	})
}

func (s *storeDefaults) apply(ctx context.Context) (err error) {
	b := s.base
	if !s.verified {
		// While the store is being added node by node, the controller may not have it yet.
		if s.verified, err = s.proof.Settle(ctx); !s.verified {
			return err
		}
		b.PublishVerifiedStore()
	}
	img := b.Meta.Image()
	if img.Controller != b.Config.NodeID || len(withoutStore(img, b.Config.NodeID)) > 0 {
		return nil
	}
	// The topics come first, because they need no request to the store.
	if err := s.tierTopics(ctx, img); err != nil {
		return err
	}
	return s.enableBackup(ctx, img)
}

// withoutStore returns the brokers other than own that have not verified the cluster's object store.
func withoutStore(img *image.Image, own kafka.BrokerID) (brokers []kafka.BrokerID) {
	for _, broker := range img.Brokers {
		if broker.ID != own && img.BrokerConfig(image.StaticConfigName(broker.ID))[image.VerifiedStoreKey] == "" {
			brokers = append(brokers, broker.ID)
		}
	}
	return brokers
}

// tierTopics makes the topics tiered for which nobody has decided otherwise.
func (s *storeDefaults) tierTopics(ctx context.Context, img *image.Image) error {
	b := s.base
	noted := img.BrokerConfig(image.DefaultsName)[base.TopicsTieredKey]
	declined := !b.Config.Topics.RemoteStorage ||
		slices.Contains(img.Settings().Set(settings.RemoteStorageDefault), "false")
	switch {
	case noted == "true", noted == "false" && declined:
		return nil
	case declined:
		return s.note(ctx, base.TopicsTieredKey, "false")
	}
	for listed := range img.Topics() {
		// A client may have changed the topic while the earlier ones were committed.
		topic, found := b.Meta.Image().Topic(listed.Name)
		if !found || topic.Internal || topic.Attached() {
			continue
		}
		change, tiered := command.AlterConfigs{Resource: command.ResourceTopic, Name: topic.Name},
			settings.TieringOfExisting(topic.Configs)
		for _, name := range slices.Sorted(maps.Keys(tiered)) {
			change.Ops = append(change.Ops, command.ConfigOp{Name: name, Value: new(tiered[name])})
		}
		if len(change.Ops) == 0 {
			continue
		}
		if _, err := b.Meta.Propose(ctx, change); err != nil {
			return fmt.Errorf("enable tiered storage for topic %s: %w", topic.Name, err)
		}
		b.Logger.Info("enabled tiered storage for an existing topic, because the cluster has an object store; its records "+
			"are uploaded, and the store bills them until retention removes them", "topic", topic.Name)
	}
	return s.note(ctx, base.TopicsTieredKey, "true")
}

// enableBackup enables the backup, as a default that every explicit setting overrides. It leaves the backup off if the
// bucket locks new objects, which would keep every backup object for the whole retention. While a setting decides, the
// bucket is not probed.
func (s *storeDefaults) enableBackup(ctx context.Context, img *image.Image) error {
	b, noted := s.base, img.BrokerConfig(image.DefaultsName)
	if _, explicit := backupInterval(b, img); explicit || noted[settings.BackupIntervalMs]+noted[lockedBucketKey] != "" {
		return nil
	}
	interval := strconv.FormatInt(defaultBackupInterval.Milliseconds(), 10)
	// Other failures, such as a missing permission, show no lock. The health report names them once the backup runs.
	switch err := objectstore.CheckPurge(ctx, s.unguarded); {
	case errors.Is(err, objectstore.ErrLocked):
		b.Logger.Warn("the continuous backup is off by default, because the bucket locks new objects and would keep "+
			"a second copy of all records; to enable it anyway, set "+settings.BackupIntervalMs+"="+interval, "err", err)
		return s.note(ctx, lockedBucketKey, "true")
	case errors.Is(err, objectstore.ErrUnavailable) || ctx.Err() != nil:
		return errors.Join(err, ctx.Err())
	}
	if err := s.note(ctx, settings.BackupIntervalMs, interval); err != nil {
		return err
	}
	// The backup logs its cost when it starts.
	b.Logger.Info("the continuous backup is on by default, because the cluster has an object store; " +
		settings.BackupIntervalMs + "=0 turns it off")
	return nil
}

func (s *storeDefaults) note(ctx context.Context, name, value string) error {
	_, err := s.base.Meta.Propose(ctx, command.AlterConfigs{
		Resource: command.ResourceBroker, Name: image.DefaultsName, Ops: []command.ConfigOp{{Name: name, Value: &value}},
	})
	return err
}
