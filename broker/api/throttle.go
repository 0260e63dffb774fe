package api

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// quotasOf returns the client quotas that apply to a request, or nil if there are none.
func (h *Handlers) quotasOf(req *wire.Request) *quota.Client {
	if !h.options.Quotas.Active() || req.Key == wire.KeyApiVersions { // ApiVersions precedes authentication
		return nil
	}
	return h.options.Quotas.Client(&req.Conn.Quotas, req.Conn.Principal(), req.ClientID)
}

// metered serves a request from a client that has quotas. Throttling does not delay the response: it carries a throttle
// time, during which the server mutes the connection (KIP-219). If several quotas are exceeded, the longest time
// applies. unpaid is the number of Produce bytes not yet charged to the quota.
func (h *Handlers) metered(ctx context.Context, req *wire.Request, client *quota.Client, unpaid int) wire.Reply {
	began := time.Now()
	reply := h.routes[req.Key](ctx, req)
	if h.amongBrokers(req) {
		return reply
	}
	ended := time.Now()
	wait := client.Handled(ended.Sub(began), ended)
	if req.Key == wire.KeyProduce {
		wait = max(wait, client.Produced(unpaid, ended))
	}
	// For APIs under the mutation quota, continue even if wait is 0: the controller may have set a throttle time in the
	// response.
	if wait == 0 && rejectsMutationsFrom(req.Key) == 0 {
		return reply
	}
	reply.Pause = wait
	return throttled(reply, req.Key, req.Version, ended.Add(wait))
}

// BrokerClientID is the prefix of a broker's client id. The broker id follows.
const BrokerClientID = "broker-"

// amongBrokers reports whether a served request is inter-broker traffic, which is exempt from quotas. That requires
// ClusterAction, and either a follower fetch or a broker's client id. The client id is ignored for requests that carry
// records, because without an authorizer any client could use it to evade its quota.
func (h *Handlers) amongBrokers(req *wire.Request) bool {
	carriesRecords := req.Key == wire.KeyProduce || req.Key == wire.KeyFetch || req.Key == wire.KeyShareFetch
	claims := req.FromFollower || !carriesRecords && namesBroker(req.ClientID)
	return claims && h.caller(req).may(access.ClusterAction, acl.Cluster())
}

func namesBroker(clientID string) bool {
	number, found := strings.CutPrefix(clientID, BrokerClientID)
	return found && number != "" && strings.Trim(number, "0123456789") == ""
}

// throttled makes a reply report the throttle time that remains when its response is ready.
func throttled(reply wire.Reply, key, version int16, until time.Time) wire.Reply {
	raise := func(response *wire.Response) *wire.Response {
		if response != nil {
			response.RaiseThrottle(key, version, time.Until(until))
		}
		return response
	}
	raise(reply.Response)
	if finish := reply.Finish; finish != nil {
		reply.Finish = func() *wire.Response { return raise(finish()) }
	}
	return reply
}

// limit applies a consumer's quota before anything is read, because remote reads cost money. Over the quota, the
// fetch returns at once without records, and its session stays valid.
func (c *fetchCall) limit(req *wire.Request, params *replica.FetchParams) {
	if params.Follower != nil {
		return
	}
	if c.quotas = c.handlers.quotasOf(req); c.quotas == nil {
		return
	}
	maxBytes, wait := c.quotas.MayFetch(time.Now())
	params.MaxBytes, params.MinBytes = min(params.MaxBytes, maxBytes), min(params.MinBytes, maxBytes)
	params.NoRecords, c.response.ThrottleMs = wait > 0, int32(wait.Milliseconds())
}

// charge counts the records of the response against the consumer's quota.
func (c *fetchCall) charge() {
	if c.quotas == nil {
		return
	}
	bytes := 0
	for i := range c.partitionResponses {
		bytes += int(c.partitionResponses[i].Records.Size())
	}
	c.response.ThrottleMs = max(c.response.ThrottleMs, int32(c.quotas.Fetched(bytes, time.Now()).Milliseconds()))
}

// rejectsMutationsFrom returns the first version of an API that supports THROTTLING_QUOTA_EXCEEDED (KIP-599). It
// returns 0 for APIs other than CreateTopics, CreatePartitions and DeleteTopics.
func rejectsMutationsFrom(key int16) int16 {
	switch key {
	case wire.KeyCreateTopics:
		return 6
	case wire.KeyCreatePartitions:
		return 3
	case wire.KeyDeleteTopics:
		return 5
	}
	return 0
}

// mutations holds one request's state for the controller mutation quota (KIP-599). It is stored in the request's
// context.
type mutations struct {
	client  *quota.Client
	rejects bool // reject a request over the quota instead of only throttling it
	until   time.Time
}

type mutationsKey struct{}

// mutating is like later(req, finish), for a request that creates or deletes partitions. finish gets a context in which
// mutate charges the client's quota. The resulting throttle time is set in the response, except for Metadata.
func (h *Handlers) mutating(req *wire.Request, finish func(context.Context) kmsg.Response) wire.Reply {
	client := h.quotasOf(req)
	if client == nil {
		return later(req, finish)
	}
	m := &mutations{client: client, rejects: req.Version >= rejectsMutationsFrom(req.Key)}
	// Do not throttle Metadata, which would also stall Produce and Fetch on the same connection.
	waits := req.Key != wire.KeyMetadata
	return later(req, func(ctx context.Context) kmsg.Response {
		response := finish(context.WithValue(ctx, mutationsKey{}, m))
		if wait := time.Until(m.until); wait > 0 && waits {
			response.(kmsg.SetThrottleResponse).SetThrottle(int32((wait + time.Millisecond - 1).Milliseconds()))
		}
		return response
	})
}

// mutate charges created or deleted partitions to the client's controller mutation quota. It returns
// THROTTLING_QUOTA_EXCEEDED if the quota is exhausted, unless the request's version is too old for that error.
func mutate(ctx context.Context, partitions int) error {
	m, limited := ctx.Value(mutationsKey{}).(*mutations)
	if !limited {
		return nil
	}
	at := time.Now()
	if !m.rejects {
		m.until = at.Add(m.client.Mutated(partitions, at))
		return nil
	}
	wait := m.client.Mutate(partitions, at)
	if wait == 0 {
		return nil
	}
	m.until = at.Add(wait)
	return fmt.Errorf("the client has exceeded its controller_mutation_rate: retry in %s: %w",
		wait, kafka.ThrottlingQuotaExceeded)
}
