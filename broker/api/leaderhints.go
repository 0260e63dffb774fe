package api

import (
	"slices"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The first versions whose leadership errors include the current leader and its endpoint (KIP-951). In Fetch the
// leader field is older, but Kafka only sets it together with the endpoint.
const (
	fetchLeaderHintsFrom   = 16
	produceLeaderHintsFrom = 10
)

// leaderHints collects the leader endpoints for one response. The zero value is empty.
type leaderHints struct{ endpoints []wire.Endpoint }

// hint returns a partition's current leader, or nil if the partition is unknown, and records the leader's endpoint.
func (l *leaderHints) hint(h *Handlers, conn *wire.Conn, state *image.Partition) *wire.Leader {
	if state == nil {
		return nil
	}
	known := func(e wire.Endpoint) bool { return e.ID == state.Leader }
	if !slices.ContainsFunc(l.endpoints, known) {
		for _, broker := range h.leaders(conn).AliveBrokers() {
			if broker.ID == state.Leader && h.reachable(broker, conn) {
				l.endpoints = append(l.endpoints, h.endpoint(broker, conn))
			}
		}
	}
	return &wire.Leader{ID: state.Leader, Epoch: state.Epoch}
}

// endpoint returns a broker's address for the connection's listener.
func (h *Handlers) endpoint(broker *image.Broker, conn *wire.Conn) wire.Endpoint {
	endpoint := wire.Endpoint{ID: broker.ID}
	endpoint.Host, endpoint.Port = h.address(broker, conn)
	if broker.Rack != nil {
		endpoint.Rack = *broker.Rack
	}
	return endpoint
}

// namedPartition returns a partition's metadata, or nil if it does not exist. It looks up the topic by id or, if id is
// zero, by name.
func (h *Handlers) namedPartition(conn *wire.Conn, name string, id kafka.TopicID, partition int32,
) (found *image.Partition) {
	img := h.leaders(conn)
	if id.IsZero() {
		found, _ = img.Partition(kafka.TopicPartition{Topic: name, Partition: partition})
	} else {
		found, _ = img.PartitionByID(kafka.TopicIDPartition{ID: id, Partition: partition})
	}
	return found
}

// leaders returns the metadata image to use when reporting partition leaders to a client: the image from Options.Routes
// if there is one, and otherwise this broker's own.
func (h *Handlers) leaders(conn *wire.Conn) *image.Image {
	if h.options.Routes != nil {
		if img := h.options.Routes(conn.Rejected.Load()); img != nil {
			return img
		}
	}
	return h.options.Metadata.Image()
}
