package api

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
)

// Forwarder forwards requests to the active controller.
type Forwarder interface {
	// Forward sends an encoded request to the active controller, and returns the response once this broker's metadata
	// image includes the request's changes.
	Forward(ctx context.Context, request []byte) (frame []byte, err error)
	// ConfirmController returns nil if this node is the active controller, and its image has every acknowledged change.
	ConfirmController(ctx context.Context) error
}

// atController wraps a route so that it runs on the active controller, except for the requests that staysHere selects.
// Other nodes forward the request and return the response unchanged. Without a controller the client gets
// NOT_CONTROLLER. If the controller may have executed the request but has not responded, the client gets
// REQUEST_TIMED_OUT, as in Kafka.
func (h *Handlers) atController(handle route) route {
	return func(ctx context.Context, req *wire.Request) wire.Reply {
		if h.options.Forwarder == nil || h.staysHere(req) {
			return handle(ctx, req)
		}
		if req.ControllerTerm = h.controllerTerm(req.Conn); req.ControllerTerm != 0 {
			return handle(ctx, req)
		}
		request, conn := encodeForwarded(req, h.options.Authorizer.Policy()), req.Conn
		fenced := withUndoFence(h.options.Metadata.Image(), req, request)
		return wire.Reply{Finish: func() *wire.Response {
			ctx, cancel := context.WithTimeout(conn.Context, forwardTimeout)
			defer cancel()
			frame, err := h.options.Forwarder.Forward(ctx, fenced)
			if err == nil {
				response := wire.NewResponse()
				response.AppendChunk(wire.Chunk{Bytes: frame})
				return response
			}
			h.logFailure("no response from the controller to a forwarded request", err)
			reason := errNoResponse
			if errors.Is(err, kafka.NotController) {
				reason = errNoController
			}
			response, err := withoutController(request, reason)
			if err != nil {
				h.logFailure("failed to handle a forwarded request", err)
			}
			return response
		}}
	}
}

// confirmTimeout is how long a request waits for this node to confirm that it is the controller, before the request is
// forwarded instead.
const confirmTimeout = 2 * time.Second

// controllerTerm returns the controller's term if this node is confirmed as the active controller, and otherwise 0.
// Checking the metadata image is not enough: a former controller that is cut off, or whose disk hangs, is still the
// controller in its own image. A request that proposes no command would never detect the lost leadership.
func (h *Handlers) controllerTerm(conn *wire.Conn) uint64 {
	img := h.options.Metadata.Image()
	switch {
	case img.Controller != h.options.BrokerID:
		return 0
	case img.Alone():
		return img.ControllerTerm
	}
	conn.BeforeWait()
	ctx, cancel := context.WithTimeout(conn.Context, confirmTimeout)
	defer cancel()
	if h.options.Forwarder.ConfirmController(ctx) != nil {
		return 0
	}
	return h.options.Metadata.Image().ControllerTerm
}

// staysHere reports whether a request of a controller API is handled locally instead of being forwarded.
func (h *Handlers) staysHere(req *wire.Request) bool {
	aboutACLs := req.Key == wire.KeyCreateACLs || req.Key == wire.KeyDeleteACLs
	return aboutACLs && h.options.Authorizer == nil || aboutBroker(req) || h.electsHere(req)
}

// aboutBroker reports whether a request changes the settings of one broker. That broker must validate the change,
// because only it knows its static settings.
func aboutBroker(req *wire.Request) bool {
	const broker = kmsg.ConfigResourceTypeBroker
	switch req.Key {
	case wire.KeyIncrementalAlterConfigs:
		request, err := decode(req, kmsg.NewPtrIncrementalAlterConfigsRequest())
		return err == nil && slices.ContainsFunc(request.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
			return r.ResourceType == broker && r.ResourceName != "" || r.ResourceType == kmsg.ConfigResourceTypeBrokerLogger
		})
	case wire.KeyAlterConfigs:
		request, err := decode(req, kmsg.NewPtrAlterConfigsRequest())
		return err == nil && slices.ContainsFunc(request.Resources, func(r kmsg.AlterConfigsRequestResource) bool {
			return r.ResourceType == broker && r.ResourceName != "" || r.ResourceType == kmsg.ConfigResourceTypeBrokerLogger
		})
	}
	return false
}

// forwardTimeout bounds the wait for the response to a forwarded request. It is only a backstop, longer than the
// timeouts of admin tools, because requests carry their own timeouts.
const forwardTimeout = 2 * time.Minute

// Carry serves a forwarded request on the controller.
func (h *Handlers) Carry(ctx context.Context, request []byte) (frame []byte, err error) {
	response, err := h.serveForwarded(ctx, request)
	if err != nil {
		return nil, err
	}
	defer response.Release()
	for _, chunk := range response.Chunks() {
		frame = append(frame, chunk.Bytes...) // responses to forwarded requests contain no file regions
	}
	return frame, nil
}

// serveForwarded decodes and serves a forwarded request, and waits for its response.
func (h *Handlers) serveForwarded(ctx context.Context, request []byte) (*wire.Response, error) {
	ctx, request, err := readUndoFence(ctx, request)
	if err != nil {
		return nil, err
	}
	req, err := h.forwarded(ctx, request)
	if err != nil {
		return nil, err
	}
	handle := h.forwardedRoutes[req.Key]
	if handle == nil {
		return nil, fmt.Errorf("API %d cannot be forwarded to the controller: %w", req.Key, kafka.InvalidRequest)
	}
	return h.complete(ctx, req, handle)
}

// forwarded decodes a request forwarded by another broker. If this node has no authorizer, the forwarding broker's
// authorization policy applies to the request.
func (h *Handlers) forwarded(ctx context.Context, request []byte) (*wire.Request, error) {
	req, policy, err := parseForwarded(request)
	if err != nil {
		return nil, err
	}
	req.Conn.Context = ctx
	if h.options.Authorizer == nil && policy.Enabled { // otherwise forwarding would bypass the broker's ACLs
		h.setAuthorizer(acl.NewAuthorizer(policy, h.options.Metadata.Image, h.options.Audit), req.Conn)
	}
	return req, nil
}

// complete serves a request that does not come from a client's connection, and waits for its response. As on a
// connection, a handler's panic fails only that request.
func (h *Handlers) complete(ctx context.Context, req *wire.Request, handle route) (_ *wire.Response, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			h.options.Logger.Error("request handler panicked", "api_key", req.Key, "api_version", req.Version,
				"panic", fmt.Sprint(cause), "stack", string(debug.Stack()))
			err = fmt.Errorf("a handler panicked: %v: %w", cause, kafka.UnknownServerError)
		}
	}()
	reply := handle(ctx, req)
	if reply.Wait != nil {
		select {
		case <-reply.Wait:
		case <-ctx.Done():
			if reply.Cancel != nil {
				reply.Cancel()
			}
			return nil, ctx.Err()
		}
	}
	switch {
	case reply.Finish != nil:
		return reply.Finish(), nil
	case reply.Response != nil:
		return reply.Response, nil
	}
	return nil, reply.Close
}

// The format versions of a forwarded request, stored in its first byte. The API key, API version, correlation id,
// client id, listener and body follow, in the encoding of package command. Version 2 appends the client's principal and
// address, and a byte with the broker's authorization policy. Version 1 is used for anonymous clients when
// authorization is off.
const (
	forwardedAnonymous  = 1
	forwardedWithCaller = 2
	forwardedWithFence  = 3 // a forwarded DeleteTopics request that withUndoFence has wrapped
)

// The flags of the forwarding broker's authorization policy for the client.
const (
	forwardedAuthorizer byte = 1 << iota
	forwardedSuperUser
	forwardedAllowWithoutACL
)

func encodeForwarded(req *wire.Request, policy acl.Policy) []byte {
	dst := binary.AppendVarint([]byte{forwardedAnonymous}, int64(req.Key))
	dst = binary.AppendVarint(dst, int64(req.Version))
	dst = binary.AppendVarint(dst, int64(req.CorrelationID))
	dst = command.AppendString(dst, req.ClientID)
	dst = command.AppendString(dst, req.Conn.Listener)
	dst = command.AppendString(dst, string(req.Body))
	who := whoOf(req.Conn)
	if !policy.Enabled && who.Principal == access.Anonymous {
		return dst
	}
	dst[0] = forwardedWithCaller
	dst = command.AppendString(dst, who.Principal)
	dst = command.AppendString(dst, string(who.Address.AsSlice()))
	var bits byte
	if policy.Enabled {
		bits |= forwardedAuthorizer
	}
	if slices.Contains(policy.SuperUsers, who.Principal) {
		bits |= forwardedSuperUser
	}
	if policy.AllowWithoutACL {
		bits |= forwardedAllowWithoutACL
	}
	return append(dst, bits)
}

func parseForwarded(data []byte) (req *wire.Request, policy acl.Policy, err error) {
	c := command.NewCursor(data)
	version := c.Uint8()
	if version != forwardedAnonymous && version != forwardedWithCaller {
		c.Fail(fmt.Sprintf("version %d is not supported by release %s", version, buildinfo.Release))
	}
	req = &wire.Request{
		Key: int16(c.Int32()), Version: int16(c.Int32()), CorrelationID: c.Int32(), ClientID: c.String(),
		Conn: &wire.Conn{Listener: c.String()}, ReceivedAt: time.Now(),
	}
	req.Body = []byte(c.String())
	if version == forwardedWithCaller {
		req.Conn.SetPrincipal(c.String())
		req.Conn.Remote = &net.TCPAddr{IP: net.IP(c.String())}
		bits := c.Uint8()
		policy.Enabled, policy.AllowWithoutACL = bits&forwardedAuthorizer != 0, bits&forwardedAllowWithoutACL != 0
		if bits&forwardedSuperUser != 0 {
			policy.SuperUsers = []string{req.Conn.Principal()}
		}
	}
	if err := c.Finish(); err != nil {
		return nil, policy, fmt.Errorf("request forwarded by another broker: %w", err)
	}
	return req, policy, nil
}
