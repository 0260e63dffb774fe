package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Cordoned are the brokers that are being emptied, by id.
func Cordoned(img *image.Image) []kafka.BrokerID {
	return settings.ParseBrokerIDs[kafka.BrokerID](img.BrokerConfig("")[settings.CordonedBrokers])
}

// uncordoned are the brokers among which the controller chooses so many replicas: those that are not cordoned, or all
// if these could not have the partition. A topic that cannot be created would be worse than a drain that takes longer.
func uncordoned(img *image.Image, replicas int) []*image.Broker {
	cordoned := Cordoned(img)
	if len(cordoned) == 0 {
		return img.Brokers
	}
	open := slices.DeleteFunc(slices.Clone(img.Brokers), func(b *image.Broker) bool {
		return slices.Contains(cordoned, b.ID)
	})
	if len(open) < replicas || !slices.ContainsFunc(open, leads) {
		return img.Brokers
	}
	return open
}
