package history

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/merge"
)

// Pack serves view.PathPack: the routes that pack (compress) a topic's existing remote segments.
type Pack struct {
	Image    func() *image.Image
	Layers   func(*image.Image) settings.BrokerLayers
	Brokers  rpc.Brokers
	Repacker *merge.Repacker  // this broker's repacker
	Prices   *settings.Prices // nil if no prices are configured
}

// packRPC starts or stops packing on a broker, and returns the broker's progress.
const packRPC = rpc.Method[packRequest, merge.PackProgress](rpc.Pack)

type packRequest struct {
	Topic          kafka.TopicID
	Start, Stop    bool
	BytesPerSecond int64
}

// packTimeout is the timeout of packRPC. It is short, because the handler does no I/O.
const packTimeout = 5 * time.Second

// minAdvised is the smallest saving that is worth the CPU time and the larger local logs of recompression.
const minAdvised = 0.1

// Routes returns the packing routes.
func (p *Pack) Routes() []call.Route {
	const path = view.PathPack + "/{topic}"
	return []call.Route{
		{
			Pattern: "GET " + path + "/estimate", Permission: call.ReadTopic, Handler: call.UntimedJSON(p.estimate),
			Description: "Compresses 32 samples of a topic's objects, and returns a [PackEstimate]. With `check=true`, it " +
				"first fails with 409 if packing could not start. With `advice=only`, it reads only the newest objects, " +
				"and sets only `advice`.",
		},
		{
			Pattern: "GET " + path, Permission: call.ReadTopic, Handler: call.UntimedJSON(p.status),
			Description: "Returns the progress of [Packing] a topic.",
		},
		{
			Pattern: "POST " + path, Permission: call.AlterCluster, Handler: call.UntimedJSON(p.start),
			Description: "Starts [Packing] a topic's existing objects. `rate` limits the bytes that each broker reads per " +
				"second. Fails with 409 while another topic is being packed.",
		},
		{
			Pattern: "DELETE " + path, Permission: call.AlterCluster, Handler: call.UntimedJSON(p.stop),
			Description: "Stops [Packing] a topic.",
		},
	}
}

// Serve registers the handler of packRPC.
func (p *Pack) Serve() {
	packRPC.Serve(p.Brokers, func(_ context.Context, request packRequest) (progress merge.PackProgress, err error) {
		switch {
		case request.Start:
			err = p.Repacker.Start(request.Topic, request.BytesPerSecond)
		case request.Stop:
			p.Repacker.Stop(request.Topic)
		}
		return p.Repacker.Progress(), err
	})
}

func (p *Pack) topic(r *http.Request) (*image.Topic, error) {
	topic, err := call.FindTopic(p.Image(), r.PathValue("topic"))
	if err == nil && p.Image().Forbids(topic.TopicInfo(), image.ChangeTier) {
		return nil, errAttached(topic.Name)
	}
	if err == nil && !isTiered(topic) {
		return nil, call.Reject(http.StatusConflict, notTiered)
	}
	return topic, err
}

// startable is like topic, but also checks that the topic's settings allow packing and that none of its brokers is
// packing another topic.
func (p *Pack) startable(r *http.Request) (*image.Topic, error) {
	topic, err := p.topic(r)
	if err != nil {
		return nil, err
	}
	cfg, err := settings.ResolveTopic(topic.Configs, p.Layers(p.Image()).Lookup)
	if err == nil {
		err = merge.CheckPackSettings(&cfg)
	}
	if err == nil {
		err = p.checkIdle(r.Context(), topic)
	}
	if err != nil {
		return nil, call.Reject(http.StatusConflict, "%w", err)
	}
	return topic, nil
}

func (p *Pack) estimate(r *http.Request, _ *call.Caller) (view.PackEstimate, error) {
	find := p.topic
	if r.URL.Query().Get("check") == "true" {
		find = p.startable
	}
	topic, err := find(r)
	if err != nil {
		return view.PackEstimate{}, err
	}
	var found merge.PackEstimate
	advice, err := p.Repacker.Advise(r.Context(), topic)
	if err == nil && r.URL.Query().Get("advice") != "only" {
		found, err = p.Repacker.Estimate(r.Context(), topic)
	}
	if err != nil {
		return view.PackEstimate{}, call.Reject(http.StatusServiceUnavailable, "%w", err)
	}
	shown := view.PackEstimate{
		Topic: topic.Name, Objects: found.Objects, Bytes: found.Bytes, PackedBytes: found.PackedBytes,
		ReadBytes: found.ReadBytes, Cost: -1, MonthlySaving: -1,
	}
	if prices := p.Prices; prices != nil {
		reads, writes := found.Requests()
		shown.Currency, shown.Cost = prices.Currency, (reads*prices.Reads+writes*prices.Writes)/1000
		shown.MonthlySaving = float64(found.Bytes-found.PackedBytes) / (1 << 30) * prices.GBMonth
	}
	if saving := 1 - float64(advice.RecodedBytes)/float64(max(advice.Bytes, 1)); advice.Bytes > 0 && saving >= minAdvised {
		shown.Advice = &view.PackAdvice{Codec: advice.Codec.String(), Setting: "compression.type=lz4", Saving: saving}
	}
	return shown, nil
}

func (p *Pack) status(r *http.Request, _ *call.Caller) (view.Packing, error) {
	topic, err := p.topic(r)
	if err != nil {
		return view.Packing{}, err
	}
	return sumPacking(topic, p.ask(r.Context(), topic, packRequest{})), nil
}

func (p *Pack) stop(r *http.Request, c *call.Caller) (view.Packing, error) {
	topic, err := p.topic(r)
	if err != nil {
		return view.Packing{}, err
	}
	c.Audit("packing stopped", "topic", topic.Name)
	return sumPacking(topic, p.ask(r.Context(), topic, packRequest{Stop: true})), nil
}

func (p *Pack) start(r *http.Request, c *call.Caller) (shown view.Packing, err error) {
	topic, err := p.startable(r)
	if err != nil {
		return shown, err
	}
	text := cmp.Or(r.URL.Query().Get("rate"), "0")
	rate, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return shown, call.Reject(http.StatusBadRequest, "rate=%q is not a non-negative number of bytes per second", text)
	}
	c.Audit("packing started", "topic", topic.Name)
	return sumPacking(topic, p.ask(r.Context(), topic, packRequest{Start: true, BytesPerSecond: int64(rate)})), nil
}

// checkIdle returns an error if one of a topic's brokers is packing another topic.
func (p *Pack) checkIdle(ctx context.Context, topic *image.Topic) error {
	results := p.ask(ctx, topic, packRequest{})
	for _, broker := range slices.Sorted(maps.Keys(results)) {
		if other := results[broker].Response; other.Running && other.Topic != topic.ID {
			return fmt.Errorf("broker %d: %w", broker, merge.ErrRepackerBusy)
		}
	}
	return nil
}

// ask sends request to every broker with a replica of the topic, not just the current leaders: a former leader may have
// packed some partitions.
func (p *Pack) ask(ctx context.Context, topic *image.Topic, request packRequest,
) map[kafka.BrokerID]rpc.Result[merge.PackProgress] {
	request.Topic = topic.ID
	requests := map[kafka.BrokerID]packRequest{}
	for _, partition := range topic.Partitions {
		for _, broker := range partition.Replicas {
			requests[broker] = request
		}
	}
	ctx, cancel := context.WithTimeout(ctx, packTimeout)
	defer cancel()
	results := map[kafka.BrokerID]rpc.Result[merge.PackProgress]{}
	for _, result := range packRPC.CallEach(ctx, p.Brokers, requests) {
		results[result.Broker] = result
	}
	return results
}

func sumPacking(topic *image.Topic, results map[kafka.BrokerID]rpc.Result[merge.PackProgress]) view.Packing {
	sum, done := view.Packing{Topic: topic.Name, Silent: []int32{}}, map[int32]bool{}
	for _, broker := range slices.Sorted(maps.Keys(results)) {
		one := results[broker].Response
		if results[broker].Err != nil {
			sum.Silent = append(sum.Silent, int32(broker))
		}
		if one.Topic != topic.ID {
			continue
		}
		sum.Running = sum.Running || one.Running
		sum.Packed, sum.NoGain, sum.Unreadable = sum.Packed+one.Packed, sum.NoGain+one.NoGain, sum.Unreadable+one.Unreadable
		sum.BytesBefore, sum.BytesAfter = sum.BytesBefore+one.BytesBefore, sum.BytesAfter+one.BytesAfter
		sum.Waiting, sum.Error = cmp.Or(sum.Waiting, one.Waiting), cmp.Or(sum.Error, one.Err)
		for _, partition := range one.Done {
			done[partition] = true
		}
	}
	for _, partition := range topic.Partitions {
		if partition.Tier != nil {
			sum.Partitions++
		}
	}
	sum.Done = len(done)
	return sum
}
