package config

import (
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/settings"
)

// Delivery configures how partition leaders deliver records to share groups.
type Delivery struct {
	// Default applies where a group has no override. Min and Max bound a group's numeric overrides.
	Default, Min, Max settings.Delivery

	MaxSessions           int
	WriteTimeout          time.Duration
	DeadLetterPrefix      string
	CreateDeadLetterTopic bool
}

func deliveryRows(d *Delivery) []row {
	return slices.Concat([]row{
		{"group.share.max.share.sessions", into(&d.MaxSessions, integer)},
		{"share.coordinator.write.timeout.ms", into(&d.WriteTimeout, milliseconds)},
		{"errors.deadletterqueue.topic.name.prefix", into(&d.DeadLetterPrefix, text)},
		{"errors.deadletterqueue.auto.create.topics.enable", into(&d.CreateDeadLetterTopic, settings.ParseBool)},
	}, lockRows("group.share.", &d.Default), lockRows("group.share.min.", &d.Min), lockRows("group.share.max.", &d.Max))
}

func lockRows(prefix string, of *settings.Delivery) []row {
	return []row{
		{prefix + "record.lock.duration.ms", into(&of.LockDuration, milliseconds)},
		{prefix + "delivery.count.limit", into(&of.CountLimit, integer)},
		{prefix + "partition.max.record.locks", into(&of.MaxLocks, integer)},
	}
}

// OfGroup returns the defaults, overridden by the group configs in own. Overrides are clamped to Min and Max, which may
// have changed since the group configs were validated.
func (d *Delivery) OfGroup(own map[string]string) settings.Delivery {
	group := d.Default
	if text, set := own["share.record.lock.duration.ms"]; set {
		group.LockDuration, _ = within(d.Min.LockDuration, d.Max.LockDuration)(text)
	}
	if text, set := own["share.delivery.count.limit"]; set {
		limit, _ := integer[int16](text)
		group.CountLimit = min(max(limit, d.Min.CountLimit), d.Max.CountLimit)
	}
	if text, set := own["share.partition.max.record.locks"]; set {
		locks, _ := integer[int](text)
		group.MaxLocks = min(max(locks, d.Min.MaxLocks), d.Max.MaxLocks)
	}
	word := func(name string) string { return strings.TrimSpace(own[name]) }
	group.OffsetReset, group.DeadLetterTopic = word("share.auto.offset.reset"), word("errors.deadletterqueue.topic.name")
	group.ReadCommitted = word("share.isolation.level") == "read_committed"
	group.ForbidRenew = strings.EqualFold(word("share.renew.acknowledge.enable"), "false")
	group.CopyRecord = strings.EqualFold(word("errors.deadletterqueue.copy.record.enable"), "true")
	return group
}
