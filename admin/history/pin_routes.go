package admin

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
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Pins keep objects of the bucket for whoever reads it without a broker.
type Pins interface {
	// Pin pins ranges of a topic, all of it if there are none, and tells what is in the bucket of them. What is not there
	// is cut off.
	Pin(ctx context.Context, id kafka.UUID, topic *image.Topic, ranges []command.PartitionRange, lease time.Duration) (
		view.Pin, error)
	// Extend gives a pin another lease from now on, and Unpin ends it; command.ErrNoPin if there is none.
	Extend(ctx context.Context, id kafka.UUID, lease time.Duration) error
	Unpin(ctx context.Context, id kafka.UUID) error
	// List lists all pins. The names of their topics are left out.
	List() ([]view.PinStatus, error)
}

const (
	// defaultLease is long enough for a few terabytes.
	defaultLease = 6 * time.Hour
	// maxLease: whoever forgets a pin has deleted history kept, and paid for, for no longer than this.
	maxLease = 7 * 24 * time.Hour
	// maxPinRequestBytes has room for the ranges of command.MaxPinRanges partitions.
	maxPinRequestBytes = 16 << 20
	// pinTimeout ends the wait for the metadata log.
	pinTimeout = 15 * time.Second
)

// failPin answers with the status that fits an error.
func (s *Server) failPin(w http.ResponseWriter, err error) {
	status := call.StatusOf(err)
	if errors.Is(err, command.ErrNoPin) {
		status = http.StatusNotFound
	}
	s.fail(w, status, err)
}

func (s *Server) pin(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), pinTimeout)
	defer cancel()
	wish, err := s.pinRequest(r)
	if err == nil {
		err = s.checkPinShare(r, 1)
	}
	if err != nil {
		s.failPin(w, err)
		return
	}
	id := newPinID(callerOf(r).Principal)
	pin, err := s.options.Pins.Pin(ctx, id, wish.topic, wish.ranges, wish.lease)
	if err == nil {
		err = s.confirmPinShare(r, id)
	}
	if err != nil {
		s.failPin(w, fmt.Errorf("pin topic %s: %w", wish.topic.Name, err))
		return
	}
	s.caller(r).Audit("pin created", "pin", id.Hex(), "topic", wish.topic.Name)
	s.write(w, http.StatusOK, pin)
}

// pinWish is what is to be pinned.
type pinWish struct {
	topic  *image.Topic
	ranges []command.PartitionRange
	lease  time.Duration
}

// pinRequest reads what is to be pinned.
func (s *Server) pinRequest(r *http.Request) (wish pinWish, err error) {
	if err := s.caller(r).NeedSome(r, access.Read, access.Topic); err != nil {
		return wish, err
	}
	var request view.PinRequest
	const fields = 3 // of the request itself
	if err := call.ReadUpTo(r, &request, maxPinRequestBytes, command.MaxPinRanges+fields); err != nil {
		return wish, fmt.Errorf(`a pin is requested as {"topic":"events"}: %w`, err)
	}
	if err := s.authorize(r, access.Read, acl.Topic(request.Topic)); err != nil {
		return wish, err
	}
	if wish.lease, err = leaseOf(request.LeaseMs); err != nil {
		return wish, err
	}
	topic, found := s.options.Metadata.Image().Topic(request.Topic)
	if !found {
		return wish, call.Refuse(http.StatusNotFound, "there is no topic %q", request.Topic)
	}
	if !slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Tier != nil }) {
		return wish, call.Refuse(http.StatusConflict,
			"nothing of topic %s is in the bucket: remote.storage.enable=true puts it there", topic.Name)
	}
	wish.topic = topic
	wish.ranges, err = pinRanges(topic, request.Partitions)
	return wish, err
}

func leaseOf(leaseMs int64) (time.Duration, error) {
	lease := time.Duration(leaseMs) * time.Millisecond
	switch {
	case leaseMs == 0:
		return defaultLease, nil
	case leaseMs < 0 || leaseMs > maxLease.Milliseconds():
		return 0, call.Refuse(http.StatusBadRequest,
			"a lease of %d ms is none: it has 1 to %d ms (seven days), and can be extended", leaseMs,
			maxLease.Milliseconds())
	}
	return lease, nil
}

// pinRanges are the ranges of a request, by partition.
func pinRanges(topic *image.Topic, wanted []view.PinRange) ([]command.PartitionRange, error) {
	var ranges []command.PartitionRange
	for _, part := range wanted {
		if part.Partition < 0 || int(part.Partition) >= len(topic.Partitions) {
			return nil, call.Refuse(http.StatusBadRequest, "topic %s has no partition %d", topic.Name, part.Partition)
		}
		to := part.To
		if to == 0 {
			to = math.MaxInt64
		}
		if part.From < 0 || to < part.From {
			return nil, call.Refuse(http.StatusBadRequest, "[%d, %d) of partition %d is no range", part.From, part.To,
				part.Partition)
		}
		ranges = append(ranges, command.PartitionRange{Partition: part.Partition, From: part.From, To: to})
	}
	slices.SortFunc(ranges, func(a, b command.PartitionRange) int { return cmp.Compare(a.Partition, b.Partition) })
	for i := 1; i < len(ranges); i++ {
		if ranges[i].Partition == ranges[i-1].Partition {
			return nil, call.Refuse(http.StatusBadRequest, "partition %d is there twice", ranges[i].Partition)
		}
	}
	return ranges, nil
}

func (s *Server) pins(w http.ResponseWriter, r *http.Request) {
	pins, err := s.listPins()
	if err != nil {
		s.failPin(w, err)
		return
	}
	pins = slices.DeleteFunc(pins, func(pin view.PinStatus) bool { return pin.Topic != "" && s.hides(r, pin.Topic) })
	s.write(w, http.StatusOK, view.Pins{Pins: pins})
}

// listPins lists the pins by id.
func (s *Server) listPins() ([]view.PinStatus, error) {
	pins, err := s.options.Pins.List()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(pins, func(a, b view.PinStatus) int { return cmp.Compare(a.ID, b.ID) })
	img := s.options.Metadata.Image()
	for i := range pins {
		id, err := kafka.ParseUUID(pins[i].TopicID)
		if err != nil {
			return nil, err
		}
		if topic, found := img.TopicByID(id); found {
			pins[i].Topic = topic.Name
		}
	}
	return append([]view.PinStatus{}, pins...), nil // no null in the document
}

// extendPin gives a pin another lease.
func (s *Server) extendPin(w http.ResponseWriter, r *http.Request) {
	s.changePin(w, r, func(ctx context.Context, id kafka.UUID) (shown view.PinStatus, err error) {
		text := r.URL.Query().Get("lease.ms")
		leaseMs, err := strconv.ParseInt(cmp.Or(text, "0"), 10, 64)
		if err != nil {
			return shown, call.Refuse(http.StatusBadRequest, "lease.ms=%s is no number", text)
		}
		lease, err := leaseOf(leaseMs)
		if err == nil {
			err = s.options.Pins.Extend(ctx, id, lease)
		}
		if err != nil {
			return shown, err
		}
		return s.findPin(id)
	})
}

// endPin ends a pin.
func (s *Server) endPin(w http.ResponseWriter, r *http.Request) {
	s.changePin(w, r, func(ctx context.Context, id kafka.UUID) (view.PinStatus, error) {
		shown, err := s.findPin(id)
		if err == nil {
			err = s.options.Pins.Unpin(ctx, id)
		}
		return shown, err
	})
}

// changePin does something to the pin that a request names.
func (s *Server) changePin(w http.ResponseWriter, r *http.Request,
	change func(ctx context.Context, id kafka.UUID) (view.PinStatus, error),
) {
	ctx, cancel := context.WithTimeout(r.Context(), pinTimeout)
	defer cancel()
	text := r.PathValue("id")
	data, err := hex.DecodeString(text)
	if err != nil || len(data) != len(kafka.UUID{}) {
		s.failPin(w, call.Refuse(http.StatusBadRequest, "%q is not the id of a pin, which has 32 hexadecimal digits", text))
		return
	}
	var shown view.PinStatus
	if err = s.authorizePin(r, kafka.UUID(data)); err == nil {
		shown, err = change(ctx, kafka.UUID(data))
	}
	if err != nil {
		s.failPin(w, fmt.Errorf("pin %s: %w", text, err))
		return
	}
	s.write(w, http.StatusOK, shown)
}

// authorizePin requires the pin's owner with Read on its topic, or Alter on the cluster. A deleted topic has no name
// that an ACL could match, which leaves the latter.
func (s *Server) authorizePin(r *http.Request, id kafka.UUID) error {
	if s.may(r, access.Alter, acl.Cluster()) {
		return nil
	}
	pin, err := s.findPin(id)
	switch {
	case err != nil:
		return err
	case pin.Topic == "":
		return s.authorize(r, access.Alter, acl.Cluster())
	case s.authorize(r, access.Read, acl.Topic(pin.Topic)) != nil:
		return call.Refuse(http.StatusForbidden, "%s may not READ its topic", callerOf(r).Principal) // nor learn the name
	case belongsToAnother(id, callerOf(r).Principal):
		if err := s.authorize(r, access.Alter, acl.Cluster()); err != nil {
			return fmt.Errorf("it belongs to another user: %w", err)
		}
	}
	return nil
}

func (s *Server) findPin(id kafka.UUID) (view.PinStatus, error) {
	pins, err := s.listPins()
	if err != nil {
		return view.PinStatus{}, err
	}
	i := slices.IndexFunc(pins, func(pin view.PinStatus) bool { return pin.ID == id.Hex() })
	if i < 0 {
		return view.PinStatus{}, command.ErrNoPin
	}
	return pins[i], nil
}
