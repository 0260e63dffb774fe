package history

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// maxUserPins limits the pins of one user. Each running export or bulk read takes one pin.
	maxUserPins = command.MaxPins / 4
	// reservedPins is the number of pins, out of command.MaxPins, that only users with Alter on the cluster may create.
	reservedPins = command.MaxPins / 8
	// ownedMark is the prefix of the id of every pin that has an owner. A pin with a fully random id has none.
	ownedMark = "own"
)

// ownerPrefix returns the id prefix of the pins that principal owns. The remaining 56 bits of an id are random.
// The owner is encoded in the id, because a stored pin has no field for it.
func ownerPrefix(principal string) []byte {
	digest := sha256.Sum256([]byte(principal))
	return append([]byte(ownedMark), digest[:6]...)
}

func newPinID(principal string) kafka.UUID {
	id := kafka.NewUUID()
	copy(id[:], ownerPrefix(principal))
	return id
}

// belongsToAnother reports whether the pin with this id has an owner, and that owner is not principal.
func belongsToAnother(id kafka.UUID, principal string) bool {
	return bytes.HasPrefix(id[:], []byte(ownedMark)) && !bytes.HasPrefix(id[:], ownerPrefix(principal))
}

// checkPinShare returns an error if the given number of additional pins would exceed the caller's limit or use reserved
// pins. Callers with Alter on the cluster are exempt.
func (p *Pins) checkPinShare(c *call.Caller, added int) error {
	if c.May(access.Alter, acl.Cluster()) {
		return nil
	}
	pins, err := p.list()
	if err != nil {
		return err
	}
	principal := c.Who.Principal
	own, prefix := added, hex.EncodeToString(ownerPrefix(principal))
	for _, pin := range pins {
		if strings.HasPrefix(pin.ID, prefix) {
			own++
		}
	}
	switch {
	case own > maxUserPins:
		return call.Reject(http.StatusConflict, "%s has reached the limit of %d pins: end some, or wait until they expire",
			principal, maxUserPins)
	case len(pins)+added > command.MaxPins-reservedPins:
		return call.Reject(http.StatusConflict, "the cluster has %d pins, and the rest is reserved for administrators: "+
			"end some, or wait until they expire", command.MaxPins-reservedPins)
	}
	return nil
}

// confirmPinShare checks the caller's limit again after a pin was created. If concurrent requests to any node have
// exceeded the limit, it removes the pin and returns the error.
func (p *Pins) confirmPinShare(ctx context.Context, c *call.Caller, id kafka.UUID) error {
	exceeded := p.checkPinShare(c, 0)
	if exceeded == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pinTimeout)
	defer cancel()
	if err := p.unpin(ctx, id); err != nil {
		p.Logger.Warn("failed to end a pin above its user's limit", "pin", id.Hex(), "err", err)
	}
	return exceeded
}
