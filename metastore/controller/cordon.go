package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// uncordoned returns the candidate brokers for a new partition with the given number of replicas. It includes cordoned
// brokers only if the others cannot host the partition, since failing to create a topic is worse than prolonging a
// drain. As in Kafka, a broker whose log directories are all cordoned is never a candidate.
func uncordoned(img *image.Image, replicas int) []*image.Broker {
	cordoned, all := img.Cordoned(), slices.DeleteFunc(slices.Clone(img.Brokers), img.AllCordoned)
	if len(cordoned) == 0 {
		return all
	}
	open := slices.DeleteFunc(slices.Clone(all), func(b *image.Broker) bool {
		return slices.Contains(cordoned, b.ID)
	})
	if len(open) < replicas || !slices.ContainsFunc(open, mayLead) {
		return all
	}
	return open
}

// checkOpen rejects new replicas on a broker whose log directories are all cordoned. The brokers in added must be
// registered.
func checkOpen(img *image.Image, added []kafka.BrokerID) error {
	for _, id := range added {
		if broker, _ := img.Broker(id); img.AllCordoned(broker) {
			return fmt.Errorf("all log directories of broker %d are in %s: %w", id, settings.CordonedLogDirs,
				kafka.InvalidReplicaAssignment)
		}
	}
	return nil
}
