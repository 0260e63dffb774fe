package check

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// probeTimeout limits a broker's connection test, which would otherwise hang if a firewall drops its packets. At most
	// parallelProbes connections are attempted at a time.
	probeTimeout   = 10 * time.Second
	parallelProbes = 16
	// maxProducers limits the length of probeResponse.Producers.
	maxProducers = 10_000
)

type probeRequest struct {
	Link   source.Link
	Ranges []int64 // the source's producer id ranges, sorted
}

type probeResponse struct {
	Failure   string // why the broker cannot reach all brokers of the source; empty if it can
	FreeBytes int64  // free disk space, plus the space that copies from this source already use
	// Topic and id of the producers in unlinked, non-internal topics whose ids are in probeRequest.Ranges.
	Producers []string
}

const probeRPC = rpc.Method[probeRequest, probeResponse](rpc.LinkProbe)

// Serve registers the handler with which this broker takes part in checks.
func (c *Checker) Serve() { probeRPC.Serve(c.Brokers, c.probe) }

func (c *Checker) probe(ctx context.Context, request probeRequest) (probeResponse, error) {
	response := probeResponse{FreeBytes: c.FreeBytes()}
	if err := c.reach(ctx, request.Link); err != nil {
		response.Failure = err.Error()
	}
	img, producers := c.Image(), map[string]bool{}
	for _, log := range c.Logs() {
		t, exists := img.TopicInfo(log.TopicPartition().Topic)
		if t.Linked() && t.Link.SourceCluster == request.Link.ClusterID {
			response.FreeBytes += log.Size()
		}
		if !exists || t.Link != nil || t.Internal {
			continue
		}
		for _, p := range log.Producers() {
			_, shared := slices.BinarySearch(request.Ranges, image.ProducerIDRange(p.ProducerID))
			if shared && len(producers) < maxProducers {
				producers[fmt.Sprintf("%s (producer id %d)", t.Name, p.ProducerID)] = true
			}
		}
	}
	response.Producers = slices.Sorted(maps.Keys(producers))
	return response, nil
}

// reach checks that this node can connect to every broker of the source, using its own copy of the link's properties
// file.
func (c *Checker) reach(ctx context.Context, link source.Link) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	client := source.New(c.Source, link)
	defer client.Close()
	metadata, err := client.Metadata(ctx, []string{})
	if err != nil {
		return err
	}
	var connecting errgroup.Group
	connecting.SetLimit(parallelProbes)
	for _, broker := range slices.Sorted(maps.Keys(metadata.Brokers)) {
		connecting.Go(func() error {
			_, err := client.Request(ctx, broker, kmsg.NewPtrApiVersionsRequest())
			return err
		})
	}
	return connecting.Wait()
}

// checkBrokers probes the source connection, producer ids and free disk space of every broker in this cluster, since
// each broker copies the partitions that it leads.
func (r *run) checkBrokers(ctx context.Context, ranges []int64) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout+5*time.Second)
	defer cancel()
	request := probeRequest{
		Link:   source.Link{Name: r.link.Name, Addresses: r.link.Bootstrap, ClusterID: r.report.SourceClusterID},
		Ranges: ranges,
	}
	requests := map[kafka.BrokerID]probeRequest{}
	for _, broker := range r.image.Brokers {
		requests[broker.ID] = request
	}
	var free int64
	for _, result := range probeRPC.CallEach(ctx, r.Brokers, requests) {
		name, response := fmt.Sprint("broker ", result.Broker), result.Response
		if result.Err != nil {
			r.add(kind{Warning, "not-checked", "These brokers of this cluster did not respond",
				"Run `firn cluster health`."}, name)
		}
		if response.Failure != "" {
			r.add(kind{Error, "brokers", "These brokers of this cluster cannot connect to the source: " + response.Failure,
				"Every node needs the link's properties file, and must reach every address that the source advertises."}, name)
		}
		if len(response.Producers) > 0 {
			r.add(kind{Warning, "producer-ids", "Producers of these topics here have ids that the source also uses. If they " +
				"write to a promoted topic, their records can be dropped as duplicates",
				"Restart them after creating the link and before promoting it."}, response.Producers...)
		}
		free += response.FreeBytes
	}
	if r.localBytes > free {
		message := fmt.Sprintf("These topics need about %d MiB on the brokers' disks, which have room for %d MiB",
			r.localBytes>>20, free>>20)
		r.add(kind{Warning, "disk", message, "Add disk space, or use tiered storage with a smaller segment.bytes."},
			r.localTopics...)
	}
}
