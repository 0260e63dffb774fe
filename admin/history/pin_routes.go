package history

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// defaultLease is a pin's lease if the request specifies none. It is long enough to read a few terabytes.
	defaultLease = 6 * time.Hour
	// maxLease is the longest lease of a pin. It limits how long a forgotten pin keeps obsolete objects, whose storage is
	// still billed.
	maxLease = 7 * 24 * time.Hour
	// maxPinRequestBytes limits the body of a pin request. It allows for command.MaxPinRanges ranges.
	maxPinRequestBytes = 16 << 20
	// pinTimeout limits the wait for a pin change to be committed to the metadata log.
	pinTimeout = 15 * time.Second
)

// Routes returns the pin routes.
func (p *Pins) Routes() []call.Route {
	const one = view.PathPins + "/{id}"
	const owner = "Read on the pin's topic for its owner, otherwise Alter on the cluster"
	return []call.Route{
		{
			Pattern: "GET " + view.PathPins, Permission: call.DescribeCluster, Handler: call.UntimedJSON(p.pins),
			Description: "Returns [Pins].",
		},
		{
			Pattern: "POST " + view.PathPins, Permission: call.ReadPinned, Handler: call.UntimedJSON(p.pin),
			Needs: "Read on the topic",
			Description: "Takes a [PinRequest] and returns a [Pin]. The objects may be packed, and may have hidden records " +
				"below `start`, which the client must skip. `formats` is ignored. Fails with 409 at the [limits](#pin-limits).",
		},
		{
			Pattern: "POST " + one, Permission: call.ReadPinned, Handler: call.UntimedJSON(p.extendPin),
			Needs:       owner,
			Description: "Renews the lease for `lease.ms` from now, and returns the [PinStatus].",
		},
		{
			Pattern: "DELETE " + one, Permission: call.ReadPinned, Handler: call.UntimedJSON(p.endPin),
			Needs:       owner,
			Description: "Ends a pin, and returns its last [PinStatus].",
		},
	}
}

func (p *Pins) pin(r *http.Request, c *call.Caller) (view.Pin, error) {
	ctx, cancel := context.WithTimeout(r.Context(), pinTimeout)
	defer cancel()
	spec, err := p.pinRequest(r, c)
	if err == nil {
		err = p.checkPinShare(c, 1)
	}
	if err != nil {
		return view.Pin{}, err
	}
	id := newPinID(c.Who.Principal)
	pin, err := p.create(ctx, id, spec)
	if err == nil {
		err = p.confirmPinShare(ctx, c, id)
	}
	if err != nil {
		return view.Pin{}, fmt.Errorf("pin topic %s: %w", spec.topic.Name, err)
	}
	c.Audit("pin created", "pin", id.Hex(), "topic", spec.topic.Name)
	c.AuditRead(spec.topic.Name)
	return pin, nil
}

// pinSpec is a validated request for a pin.
type pinSpec struct {
	topic  *image.Topic
	ranges []command.PartitionRange
	lease  time.Duration
	// forTable includes the hidden records that are kept for the topic's managed table.
	forTable bool
}

// pinRequest decodes, authorizes and validates a request for a pin.
func (p *Pins) pinRequest(r *http.Request, c *call.Caller) (spec pinSpec, err error) {
	if err := c.NeedSome(r, access.Read, access.Topic); err != nil {
		return spec, err
	}
	var request view.PinRequest
	const fields = 3 // the request's top-level fields count as elements too
	if err := call.ReadUpTo(r, &request, maxPinRequestBytes, command.MaxPinRanges+fields); err != nil {
		return spec, fmt.Errorf(`a pin is requested as {"topic":"events"}: %w`, err)
	}
	if err := c.Need(access.Read, acl.Topic(request.Topic)); err != nil {
		return spec, err
	}
	if spec.lease, err = leaseOf(request.LeaseMs); err != nil {
		return spec, err
	}
	topic, err := call.FindTopic(p.Image(), request.Topic)
	if err != nil {
		return spec, err
	}
	if !isTiered(topic) {
		return spec, call.Reject(http.StatusConflict,
			"topic %s does not use tiered storage: set remote.storage.enable=true", topic.Name)
	}
	spec.topic = topic
	spec.ranges, err = pinRanges(topic, request.Partitions)
	return spec, err
}

func leaseOf(leaseMs int64) (time.Duration, error) {
	lease := time.Duration(leaseMs) * time.Millisecond
	switch {
	case leaseMs == 0:
		return defaultLease, nil
	case leaseMs < 0 || leaseMs > maxLease.Milliseconds():
		return 0, call.Reject(http.StatusBadRequest,
			"invalid lease of %d ms: a lease lasts 1 to %d ms (seven days), and can be extended", leaseMs,
			maxLease.Milliseconds())
	}
	return lease, nil
}

// pinRanges validates the requested offset ranges, and returns them sorted by partition.
func pinRanges(topic *image.Topic, wanted []view.PinRange) ([]command.PartitionRange, error) {
	var ranges []command.PartitionRange
	for _, part := range wanted {
		if part.Partition < 0 || int(part.Partition) >= len(topic.Partitions) {
			return nil, call.Reject(http.StatusBadRequest, "topic %s has no partition %d", topic.Name, part.Partition)
		}
		to := part.To
		if to == 0 {
			to = math.MaxInt64
		}
		if part.From < 0 || to < part.From {
			return nil, call.Reject(http.StatusBadRequest, "invalid range [%d, %d) for partition %d", part.From, part.To,
				part.Partition)
		}
		ranges = append(ranges, command.PartitionRange{Partition: part.Partition, From: part.From, To: to})
	}
	slices.SortFunc(ranges, func(a, b command.PartitionRange) int { return cmp.Compare(a.Partition, b.Partition) })
	for i := 1; i < len(ranges); i++ {
		if ranges[i].Partition == ranges[i-1].Partition {
			return nil, call.Reject(http.StatusBadRequest, "partition %d is listed twice", ranges[i].Partition)
		}
	}
	return ranges, nil
}

func (p *Pins) pins(_ *http.Request, c *call.Caller) (view.Pins, error) {
	pins, err := p.listPins()
	hidden := func(pin view.PinStatus) bool { return pin.Topic != "" && !c.SeesTopic(pin.Topic) }
	return view.Pins{Pins: slices.DeleteFunc(pins, hidden)}, err
}

// listPins returns all pins, sorted by id, with their topic names. The name is empty if the topic was deleted.
func (p *Pins) listPins() ([]view.PinStatus, error) {
	pins, err := p.list()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(pins, func(a, b view.PinStatus) int { return cmp.Compare(a.ID, b.ID) })
	img := p.Image()
	for i := range pins {
		id, err := kafka.ParseUUID(pins[i].TopicID)
		if err != nil {
			return nil, err
		}
		if topic, found := img.TopicByID(id); found {
			pins[i].Topic = topic.Name
		}
	}
	return append([]view.PinStatus{}, pins...), nil // encode [] instead of null
}

// extendPin renews a pin's lease for ?lease.ms= from now, or for defaultLease.
func (p *Pins) extendPin(r *http.Request, c *call.Caller) (view.PinStatus, error) {
	return p.changePin(r, c, func(ctx context.Context, id kafka.UUID) (shown view.PinStatus, err error) {
		text := r.URL.Query().Get("lease.ms")
		leaseMs, err := strconv.ParseInt(cmp.Or(text, "0"), 10, 64)
		if err != nil {
			return shown, call.Reject(http.StatusBadRequest, "lease.ms=%s is not a number", text)
		}
		lease, err := leaseOf(leaseMs)
		if err == nil {
			err = p.extend(ctx, id, lease)
		}
		if err != nil {
			return shown, err
		}
		if shown, err = p.findPin(id); shown.Topic != "" {
			c.AuditRead(shown.Topic)
		}
		return shown, err
	})
}

// endPin removes a pin and returns its last status.
func (p *Pins) endPin(r *http.Request, c *call.Caller) (view.PinStatus, error) {
	return p.changePin(r, c, func(ctx context.Context, id kafka.UUID) (view.PinStatus, error) {
		shown, err := p.findPin(id)
		if err == nil {
			err = p.unpin(ctx, id)
		}
		return shown, err
	})
}

// changePin authorizes the caller for the pin named in the request path, and calls change with the pin's id.
func (p *Pins) changePin(r *http.Request, c *call.Caller,
	change func(ctx context.Context, id kafka.UUID) (view.PinStatus, error),
) (shown view.PinStatus, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), pinTimeout)
	defer cancel()
	text := r.PathValue("id")
	data, err := hex.DecodeString(text)
	if err != nil || len(data) != len(kafka.UUID{}) {
		return shown, call.Reject(http.StatusBadRequest, "invalid pin id %q: expected 32 hexadecimal digits", text)
	}
	if err = p.authorizePin(c, kafka.UUID(data)); err == nil {
		shown, err = change(ctx, kafka.UUID(data))
	}
	switch {
	case errors.Is(err, command.ErrNoPin):
		return shown, call.Reject(http.StatusNotFound, "pin %s: %w", text, err)
	case err != nil:
		return shown, fmt.Errorf("pin %s: %w", text, err)
	}
	return shown, nil
}

// authorizePin checks that the caller may change a pin. That requires Alter on the cluster, or Read on the pin's topic
// if no other user owns the pin. For a deleted topic only Alter counts, because there is no name for an ACL to match.
func (p *Pins) authorizePin(c *call.Caller, id kafka.UUID) error {
	if c.May(access.Alter, acl.Cluster()) {
		return nil
	}
	pin, err := p.findPin(id)
	switch {
	case err != nil:
		return err
	case pin.Topic == "":
		return c.Need(access.Alter, acl.Cluster())
	case c.Need(access.Read, acl.Topic(pin.Topic)) != nil:
		return call.Reject(http.StatusForbidden, "%s is not authorized to READ the pin's topic",
			c.Who.Principal) // the error must not reveal the topic's name
	case belongsToAnother(id, c.Who.Principal):
		if err := c.Need(access.Alter, acl.Cluster()); err != nil {
			return fmt.Errorf("the pin belongs to another user: %w", err)
		}
	}
	return nil
}

func (p *Pins) findPin(id kafka.UUID) (view.PinStatus, error) {
	pins, err := p.listPins()
	if err != nil {
		return view.PinStatus{}, err
	}
	i := slices.IndexFunc(pins, func(pin view.PinStatus) bool { return pin.ID == id.Hex() })
	if i < 0 {
		return view.PinStatus{}, command.ErrNoPin
	}
	return pins[i], nil
}
