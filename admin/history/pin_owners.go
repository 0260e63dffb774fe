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
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// maxUserPins is the share of one user: each running export or bulk read takes one pin.
	maxUserPins = command.MaxPins / 4
	// reservedPins are left for users with Alter on the cluster.
	reservedPins = command.MaxPins / 8
	// ownedMark starts the id of a pin that has an owner. Older releases use random ids.
	ownedMark = "own"
)

// ownerPrefix starts the ids of a principal's pins, and leaves 56 random bits. The owner is part of the id so that
// releases that know no owners can store it.
func ownerPrefix(principal string) []byte {
	digest := sha256.Sum256([]byte(principal))
	return append([]byte(ownedMark), digest[:6]...)
}

func newPinID(principal string) kafka.UUID {
	id := kafka.NewUUID()
	copy(id[:], ownerPrefix(principal))
	return id
}

// belongsToAnother reports whether a pin has an owner other than a principal.
func belongsToAnother(id kafka.UUID, principal string) bool {
	return bytes.HasPrefix(id[:], []byte(ownedMark)) && !bytes.HasPrefix(id[:], ownerPrefix(principal))
}

// checkPinShare returns an error if the existing pins and some added ones are more than the caller may have.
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

// confirmPinShare ends a new pin again if concurrent requests, also to other nodes, have used up the caller's share.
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
