package demo

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// bucketFolder is where a node's bucket lies in its directory, unless it is somewhere else altogether.
const bucketFolder = "bucket"

// clusterOf asks a broker for its cluster's id.
func clusterOf(ctx context.Context, node Node) (string, error) {
	client, err := connect(node)
	if err != nil {
		return "", err
	}
	defer client.Close()
	metadata, err := kadm.NewClient(client).BrokerMetadata(ctx)
	if err != nil {
		return "", fmt.Errorf("get the cluster id: %w", err)
	}
	return metadata.Cluster, nil
}

// loseAndRestore removes everything that the broker had, except its bucket, and makes it anew from that.
func (s *show) loseAndRestore(ctx context.Context) error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("read the broker's directory: %w", err)
	}
	for _, entry := range entries {
		if entry.Name() == bucketFolder && s.options.Store == "" {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, entry.Name())); err != nil {
			return fmt.Errorf("remove the broker's data: %w", err)
		}
	}
	s.display.say("Stopped the broker and deleted its logs and metadata. Restoring from the bucket alone.")
	began := time.Now()
	if err := s.options.Restore(ctx, s.dir, s.cluster); err != nil {
		return fmt.Errorf("restore cluster %s: %w", s.cluster, err)
	}
	s.summary.RestoreSeconds = time.Since(began).Seconds()
	return nil
}

// thirdLife reads what has come back: all that was in the bucket.
func (s *show) thirdLife(ctx context.Context, node Node) error {
	client, err := connect(node)
	if err != nil {
		return err
	}
	listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	client.Close()
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return fmt.Errorf("list the end offset: %w", err)
	}
	s.summary.RestoredEnd = listed[topic][0].Offset
	if s.summary.RestoredEnd != s.summary.RemoteEnd {
		return fmt.Errorf("the restored topic ends at offset %d, but the bucket had all offsets below %d",
			s.summary.RestoredEnd,
			s.summary.RemoteEnd)
	}
	s.display.say("Restored in %.2f s: a new cluster serves everything in the bucket, without downloading it. The "+
		"last %d\n"+
		"events were in the active segment, and were lost with the disk.", s.summary.RestoreSeconds,
		int64(len(s.events))-s.summary.RestoredEnd)
	if err := s.replay(ctx, node, s.summary.RestoredEnd); err != nil {
		return err
	}
	if err := s.exportTable(ctx, node); err != nil {
		return fmt.Errorf("export an Iceberg table: %w", err)
	}
	return nil
}
