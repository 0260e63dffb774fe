package routes

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// Scrub serves the routes that start a scrub and report its progress. A scrub checks the brokers' sealed segments for
// corruption.
type Scrub struct{ Cluster survey.Cluster }

// Routes returns the routes of view.PathScrub.
func (s Scrub) Routes() []call.Route {
	return []call.Route{
		{
			Pattern: "GET " + view.PathScrub, Permission: call.DescribeCluster, Handler: call.JSON(s.handle),
			Description: "Returns the [Scrub] of all brokers, or of those given by `broker`.",
		},
		{
			Pattern: "POST " + view.PathScrub, Permission: call.AlterCluster, Handler: call.JSON(s.handle),
			Description: "Starts a check of the sealed segments of all brokers, or of those given by `broker`, and " +
				"returns the [Scrub].",
		},
	}
}

func (s Scrub) handle(r *http.Request, caller *call.Caller) (shown view.Scrub, err error) {
	requests, err := s.requests(r)
	if err != nil {
		return shown, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), rpc.DefaultTimeout)
	defer cancel()
	for _, result := range survey.ScrubRPC.CallEach(ctx, s.Cluster.Brokers, requests) {
		status := result.Response
		one := view.BrokerScrub{
			Broker: int32(result.Broker), RequestedAt: status.RequestedAt, Running: status.Running, Bytes: status.Bytes,
			CheckedBytes: status.CheckedBytes, Failed: status.Failed, Findings: []view.ScrubFinding{},
		}
		if result.Err != nil {
			one.Error = result.Err.Error()
		}
		for _, found := range status.Findings {
			if found.Topic == "" || caller.SeesTopic(found.Topic) {
				one.Findings = append(one.Findings, view.ScrubFinding(found))
			}
		}
		shown.Brokers = append(shown.Brokers, one)
	}
	slices.SortFunc(shown.Brokers, func(a, b view.BrokerScrub) int { return cmp.Compare(a.Broker, b.Broker) })
	return shown, nil
}

func (s Scrub) requests(r *http.Request) (map[kafka.BrokerID]survey.ScrubRequest, error) {
	img, request := s.Cluster.Image(), survey.ScrubRequest{Start: r.Method == http.MethodPost}
	requests := map[kafka.BrokerID]survey.ScrubRequest{}
	for _, text := range r.URL.Query()["broker"] {
		id, err := strconv.ParseInt(text, 10, 32)
		if _, known := img.Broker(kafka.BrokerID(id)); err != nil || !known {
			return nil, call.Reject(http.StatusNotFound, "there is no broker %q: see `firn broker list`", text)
		}
		requests[kafka.BrokerID(id)] = request
	}
	if len(requests) == 0 {
		for _, broker := range img.Brokers {
			requests[broker.ID] = request
		}
	}
	return requests, nil
}
