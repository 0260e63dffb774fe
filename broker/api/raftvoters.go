package api

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// maxVoterWait limits the wait for a new voter to catch up. Kafka's tools time out after 30 seconds.
const maxVoterWait = 20 * time.Second

// addRaftVoter serves AddRaftVoter v0–v1 (KIP-853). As in Kafka, it responds once the node is a voter. From v1 on, a
// client can skip the wait; the node then need not be running or have a directory id.
func (h *Handlers) addRaftVoter(req *wire.Request, request *kmsg.AddRaftVoterRequest) wire.Reply {
	who := whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		resp := kmsg.NewPtrAddRaftVoterResponse()
		err := h.addVoter(ctx, request)
		h.auditChange(who, err, "voter added", "voter", request.VoterID)
		resp.ErrorCode, resp.ErrorMessage = fail(err)
		return resp
	})
}

func (h *Handlers) addVoter(ctx context.Context, request *kmsg.AddRaftVoterRequest) error {
	if err := h.checkCluster(request.ClusterID); err != nil {
		return err
	}
	waits := request.Version == 0 || request.AckWhenCommitted
	switch {
	case request.VoterID < 0:
		return fmt.Errorf("%d is not a node id: %w", request.VoterID, kafka.InvalidRequest)
	case waits && request.VoterDirectoryID == [16]byte{}:
		return fmt.Errorf("the request has no metadata directory id for node %d: %w", request.VoterID,
			kafka.InvalidRequest)
	case len(request.Listeners) == 0 || request.Listeners[0].Host == "" || request.Listeners[0].Port == 0:
		return fmt.Errorf("the request has no controller listener for node %d: %w", request.VoterID,
			kafka.InvalidRequest)
	}
	timeout := time.Duration(0)
	if waits {
		timeout = min(max(time.Duration(request.TimeoutMillis)*time.Millisecond, minTimeout), maxVoterWait)
	}
	listener := request.Listeners[0]
	address := net.JoinHostPort(listener.Host, strconv.Itoa(int(listener.Port)))
	ctx, cancel := context.WithTimeout(ctx, timeout+metadataTimeout)
	defer cancel()
	return commitError(h.options.Quorum.AddVoter(ctx, kafka.BrokerID(request.VoterID), address, timeout))
}

// removeRaftVoter serves RemoveRaftVoter v0 (KIP-853).
func (h *Handlers) removeRaftVoter(req *wire.Request, request *kmsg.RemoveRaftVoterRequest) wire.Reply {
	who := whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		err := h.checkCluster(request.ClusterID)
		if err == nil {
			err = commitError(h.options.Quorum.RemoveVoter(ctx, kafka.BrokerID(request.VoterID), request.VoterDirectoryID))
		}
		h.auditChange(who, err, "voter removed", "voter", request.VoterID)
		resp := kmsg.NewPtrRemoveRaftVoterResponse()
		resp.ErrorCode, resp.ErrorMessage = fail(err)
		return resp
	})
}

// checkCluster rejects a request that has another cluster's id. The id is optional.
func (h *Handlers) checkCluster(named *string) error {
	if own := h.options.Metadata.Image().ClusterID.String(); named != nil && *named != own {
		return fmt.Errorf("this is cluster %s, but the request is for %q: %w", own, *named, kafka.InconsistentClusterID)
	}
	return nil
}
