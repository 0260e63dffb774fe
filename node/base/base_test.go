package base

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// disks are what outlives a node.
type disks struct {
	files     *vfs.Mem
	databases *pebblevfs.MemFS
}

// opened is a base alone.
type opened struct {
	*Base
	parts *lifecycle.Parts
}

func (d disks) open(t *testing.T, newCluster kafka.UUID, changes ...func(*Options)) (*opened, error) {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	o := &opened{parts: lifecycle.New(logger)}
	t.Cleanup(func() { o.stop(t) })
	var err error
	cfg := config.Defaults()
	cfg.NodeID, cfg.MetadataDir, cfg.LogDirs = 7, "metadata", []string{"log"}
	options := Options{
		Config: cfg, Logger: logger, Registerer: prometheus.NewRegistry(), FS: d.files, PebbleFS: d.databases,
		NewCluster: newCluster,
	}
	for _, change := range changes {
		change(&options)
	}
	o.Base, err = Open(t.Context(), o.parts, options)
	if err != nil {
		return nil, errors.Join(err, o.parts.Stop(context.Background()))
	}
	o.parts.Run("logs", o.Logs.Run)
	return o, nil
}

func (o *opened) stop(t *testing.T) {
	t.Helper()
	if err := o.parts.Stop(context.Background()); err != nil {
		t.Error(err)
	}
}

func (o *opened) propose(t *testing.T, cmd command.Command) {
	t.Helper()
	if _, err := o.Meta.Propose(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

func TestWhatABaseHoldsIsThereAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disks{files: vfs.NewMem(), databases: pebblevfs.NewCrashableMem()}
		cluster, topic := kafka.UUID{1}, kafka.TopicID{2}
		node, err := d.open(t, cluster)
		if err != nil {
			t.Fatal(err)
		}
		if got := node.Meta.Image().ClusterID; got != cluster {
			t.Errorf("the cluster is %v", got)
		}
		directory := node.Logs.Directories()[0].ID
		node.propose(t, command.RegisterBroker{ID: 7, Directories: []kafka.UUID{directory}})
		node.propose(t, command.CreateTopics{Topics: []command.NewTopic{{ID: topic, Name: "t", Partitions: []command.NewPartition{
			{Replicas: []kafka.BrokerID{7}, Directories: []kafka.UUID{directory}},
		}}}})
		tp := kafka.TopicPartition{Topic: "t"}
		if _, err := node.Logs.Create(tp, topic, storage.Config{}, directory); err != nil {
			t.Fatal(err)
		}
		epoch := func() kafka.LeaderEpoch {
			partition, _ := node.Meta.Image().PartitionByID(kafka.TopicIDPartition{ID: topic})
			return partition.Epoch
		}
		first := epoch()
		killed := disks{files: d.files.KillClone(), databases: d.databases.CrashClone(pebblevfs.CrashCloneCfg{})}
		node.stop(t)
		for _, again := range []struct {
			after string
			on    disks
			epoch kafka.LeaderEpoch
		}{
			{"a clean stop", d, first}, {"a kill", killed, first + 1},
		} {
			if node, err = again.on.open(t, kafka.UUID{9}); err != nil {
				t.Fatal(err)
			}
			if got := node.Meta.Image().ClusterID; got != cluster {
				t.Errorf("after %s the cluster is %v", again.after, got)
			}
			if _, err := node.Logs.Log(tp); err != nil {
				t.Errorf("after %s: %v", again.after, err)
			}
			if got := epoch(); got != again.epoch {
				t.Errorf("after %s the leader epoch is %d, want %d", again.after, got, again.epoch)
			}
			node.stop(t)
		}
	})
}

// A second cluster must not begin on the logs of one whose metadata is lost.
func TestLogsWithoutTheirMetadataAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disks{files: vfs.NewMem(), databases: pebblevfs.NewMem()}
		node, err := d.open(t, kafka.UUID{})
		if err != nil {
			t.Fatal(err)
		}
		cluster := node.Meta.Image().ClusterID
		if _, err := d.open(t, kafka.UUID{}); err == nil || !strings.Contains(err.Error(), "is in use") {
			t.Errorf("a second node on the same directories: %v", err)
		}
		node.stop(t)
		if err := d.files.RemoveAll("metadata"); err != nil {
			t.Fatal(err)
		}
		d.databases = pebblevfs.NewMem()
		_, err = d.open(t, kafka.UUID{})
		if err == nil || !strings.Contains(err.Error(), "log belongs to cluster "+cluster.String()) {
			t.Errorf("it says %v", err)
		}
	})
}

func TestANodeWithACLsNeedsAnAuthorizerOrAnEmptySetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disks{files: vfs.NewMem(), databases: pebblevfs.NewCrashableMem()}
		for i, start := range []struct{ authorizer, empty, restoring, refused bool }{
			{}, {refused: true}, {authorizer: true}, {empty: true}, {restoring: true},
		} {
			var lines strings.Builder
			node, err := d.open(t, kafka.UUID{}, func(o *Options) {
				o.Logger, o.Config.Authorization.Enabled = slog.New(slog.NewTextHandler(&lines, nil)), start.authorizer
				o.Restoring = start.restoring
				if start.empty {
					cfg, err := config.Load(config.Sources{Set: []string{"authorizer.class.name="}})
					if err != nil {
						t.Fatal(err)
					}
					o.Config.Settings = cfg.Settings
				}
			})
			if start.refused && err != nil && strings.Contains(err.Error(), "has 1 ACL, which this node would not enforce") {
				continue
			}
			if start.refused || err != nil {
				t.Fatalf("start %d: %v", i, err)
			}
			node.propose(t, command.AlterACLs{Add: []access.ACL{{
				Resource: access.Resource{Type: access.Topic, Name: "t"}, Pattern: access.Literal,
				Principal: access.Everybody, Host: access.Wildcard, Operation: access.Read, Permission: access.Deny,
			}}})
			node.stop(t)
			if strings.Contains(lines.String(), "authorizer.class.name") != start.empty {
				t.Errorf("start %d: %s", i, &lines)
			}
		}
	})
}

func TestANodeKeepsItsAuthorizerAlsoWithoutACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disks{files: vfs.NewMem(), databases: pebblevfs.NewCrashableMem()}
		for i, start := range []struct{ authorizer, empty, refused bool }{
			{}, {authorizer: true}, {refused: true}, {refused: true}, {authorizer: true}, {empty: true}, {},
		} {
			node, err := d.open(t, kafka.UUID{}, func(o *Options) {
				o.Config.Authorization.Enabled = start.authorizer
				if start.empty {
					cfg, err := config.Load(config.Sources{Set: []string{"authorizer.class.name="}})
					if err != nil {
						t.Fatal(err)
					}
					o.Config.Settings = cfg.Settings
				}
			})
			if start.refused && err != nil && strings.Contains(err.Error(), "had an authorizer at its last start") {
				continue
			}
			if start.refused || err != nil {
				t.Fatalf("start %d: %v", i, err)
			}
			d = disks{files: d.files.KillClone(), databases: d.databases.CrashClone(pebblevfs.CrashCloneCfg{})}
			node.stop(t)
		}
	})
}
