package reassign

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

// moveDirectories moves replicas between the log directories of their brokers, and waits for the moves to finish.
func (c *Client) moveDirectories(wanted map[replica]string) (done map[replica]string, failed []Failure, err error) {
	done, waiting := map[replica]string{}, maps.Clone(wanted)
	fail := func(at replica, why error) {
		failed = append(failed, failure(at.partition,
			fmt.Errorf("move %s to %s on broker %d: %w", at.partition, waiting[at], at.broker, why)))
		delete(waiting, at)
	}
	for at := range wanted {
		if err := c.redirect(at, wanted[at]); err != nil {
			fail(at, err)
		}
	}
	line := cli.NewProgress(c.cmd.ErrOrStderr(), time.Now())
	defer line.End()
	seen := map[replica]time.Time{} // when each move was last seen in progress
	for len(waiting) > 0 {
		if err := c.pause(); err != nil {
			return done, failed, err
		}
		var partitions []kafka.TopicPartition
		for at := range waiting {
			partitions = append(partitions, at.partition)
		}
		disks := c.disks(partitions)
		for at, dir := range waiting {
			_, underWay := disks.futures[at]
			_, answers := disks.dirs[int32(at.broker)]
			switch {
			case !underWay && disks.replicas[at].Dir == dir:
				done[at] = dir
				delete(waiting, at)
			case underWay || seen[at].IsZero():
				seen[at] = time.Now()
			case answers && time.Since(seen[at]) > metadataLagTimeout, time.Since(seen[at]) > retryTimeout:
				fail(at, errors.New("it was cancelled, or the broker abandoned it or is down"))
			}
		}
		line.Tick(time.Now(), func(time.Duration) string {
			return fmt.Sprintf("%d of %d replicas are in their target directories", len(done), len(wanted))
		})
	}
	return done, failed, nil
}

// redirect asks a broker to move a replica to one of its directories. Naming its current directory cancels a move.
func (c *Client) redirect(at replica, dir string) error {
	request := kadm.AlterReplicaLogDirsReq{dir: {at.partition.Topic: {at.partition.Partition: {}}}}
	for begun := time.Now(); ; {
		responses, err := c.Admin.AlterBrokerReplicaLogDirs(c.Ctx, int32(at.broker), request)
		if err == nil {
			response, answered := responses[at.partition.Topic][at.partition.Partition]
			err = errors.Join(response.Err, cli.RequireInResponse(answered))
		}
		// Retry REPLICA_NOT_AVAILABLE for a while: the broker's metadata may not include a new replica yet.
		if !errors.Is(err, kerr.ReplicaNotAvailable) || time.Since(begun) > metadataLagTimeout {
			return err
		}
		if err := c.pause(); err != nil {
			return err
		}
	}
}
