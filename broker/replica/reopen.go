package replica

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// The bounds of the backoff for reopening partitions without a log. The delay grows, because retries in a failed log
// directory never succeed.
const (
	openAgainMin = time.Second
	openAgainMax = time.Minute
)

// keepOpening retries partitions whose logs could not be created, for example on a full disk, and replaces corrupt
// logs, until ctx ends. Once no faulty partition is left, it sleeps until openSoon is called.
func (m *Manager) keepOpening(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.unserved:
		}
		backoff := retry.Backoff{Min: openAgainMin, Max: openAgainMax}
		for left := true; left; {
			wait := backoff.Next()
			if retry.Sleep(ctx, openAgainMin) != nil {
				return
			}
			// End the backoff early if another partition fails, so that its retry is not delayed by partitions that can never be
			// opened.
			if retry.SleepUntil(ctx, wait-openAgainMin, m.unserved) != nil {
				return
			}
			m.loadUploadedEpochs(ctx)
			var served bool
			if served, left = m.openAgain(); served && m.options.Served != nil {
				m.options.Served()
			}
			if left && wait < openAgainMax && 2*wait >= openAgainMax {
				m.reportStillUnserved()
			}
		}
	}
}

// openSoon wakes keepOpening.
func (m *Manager) openSoon() {
	retry.Wake(m.unserved)
}

// reportUnserved logs the partitions whose log could not be opened. Partitions that another replica serves recover
// automatically, and are reported together in one message.
func (m *Manager) reportUnserved(fresh []opening, logs []storage.CreatedLog) {
	var spared []kafka.TopicPartition
	var cause error
	for i := range fresh {
		switch one, err := &fresh[i], logs[i].Err; {
		case err == nil, one.log.Directory == kafka.LostDirectory(): // the unclean election logs its own progress
		case one.log.Copied || one.spec.CanSpare(m.options.BrokerID):
			spared, cause = append(spared, one.partition.topicPartition), err
		default:
			m.options.Logger.Error("failed to bring partition online",
				"partition", one.partition.topicPartition.String(), "err", err)
		}
	}
	if cause != nil {
		m.options.Logger.Info("replicas have no log and will be re-replicated from their leaders", "count", len(spared),
			"partitions", kafka.ListPartitions(spared), "cause", cause)
	}
}

// reportStillUnserved logs a warning that lists the partitions without a usable log. keepOpening calls it after about a
// minute of retries.
func (m *Manager) reportStillUnserved() {
	var names []kafka.TopicPartition
	var cause error
	for _, p := range m.Partitions() {
		if _, err := p.usableLog(); err != nil {
			names, cause = append(names, p.topicPartition), err
		}
	}
	if cause != nil {
		m.options.Logger.Warn("replicas still have no usable log, retrying", "count", len(names),
			"partitions", kafka.ListPartitions(names), "err", cause)
	}
}

// isReplaceable reports whether a corrupt log may be replaced with an empty one: another broker leads, and the
// partition does not rely on this replica's records.
func (m *Manager) isReplaceable(spec *image.Partition) bool {
	own := m.options.BrokerID
	return spec.Leader != kafka.NoBroker && spec.Leader != own && !spec.CountsOn(own)
}

// openAgain tries to reopen or recreate the logs that are missing, offline or corrupt. served reports whether any
// partition came online, and left whether any is still faulty.
func (m *Manager) openAgain() (served, left bool) {
	m.applying <- struct{}{}
	defer func() { <-m.applying }()
	img := m.newest()
	faulty := slices.DeleteFunc(m.Partitions(), func(p *Partition) bool {
		_, err := p.usableLog()
		return err == nil && p.damage() == nil
	})
	var fresh []opening
	for _, p := range faulty {
		id := p.id
		topic, found := img.TopicByID(id.ID)
		if !found {
			continue
		}
		switch spec := topic.Partitions[id.Partition]; {
		case p.log == nil:
		case p.moved(spec):
			m.giveUp(p)
		case !p.mayBeReplaced(spec):
			continue
		}
		next := m.prepare(topic, id.Partition, m.resolve(img, topic))
		next.log.LastCopy = p.state.Load().lastCopy
		fresh = append(fresh, next)
	}
	var made, unmade []opening
	var names []kafka.TopicPartition
	for i, created := range m.makeLogs(fresh) {
		if created.Err == nil {
			made, names = append(made, fresh[i]), append(names, fresh[i].partition.topicPartition)
		} else if before, _ := m.PartitionByID(fresh[i].partition.id); before.log != nil {
			unmade = append(unmade, fresh[i]) // the old log is gone, so the Partition that refers to it must be replaced too
		}
	}
	if len(names) > 0 {
		m.options.Logger.Info("replicas have a log again", "count", len(names), "partitions", kafka.ListPartitions(names))
	}
	m.open(slices.Concat(made, unmade))
	return len(made) > 0, len(made) < len(faulty)
}
