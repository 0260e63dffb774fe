package api

import "github.com/firnlog/firn/broker/wire"

// price holds the factors for estimating the memory that an API's handler needs for a request. The tests in
// integration/guards check the estimates.
type price struct {
	outer, inner int64 // bytes per entry of a top-level list, and of a nested list
	name         int64 // bytes per byte of wire.Size.Names
	// Bytes per name that contains U+FFFD; resolving such a name searches all groups or transactions (see groupNamed).
	lossy int64
	// member is true for a group member's request that starts with the group id. authorizeEarly can then check Read on the
	// group before the request is decoded.
	member bool
	// parks is true if the response waits for other group members. During that wait, the group coordinator accounts for
	// the request's memory.
	parks bool
}

// priceOf returns the factors for estimating the memory of a request with the given API key.
func priceOf(key int16) price {
	p := price{outer: 1 << 10, inner: 512, name: 4}
	switch key {
	case wire.KeyJoinGroup, wire.KeySyncGroup:
		p.member, p.parks = true, true
	case wire.KeyConsumerGroupHeartbeat, wire.KeyShareGroupHeartbeat, wire.KeyStreamsGroupHeartbeat:
		p = price{outer: 512, inner: 256, member: true}
	case wire.KeyLeaveGroup, wire.KeyUpdateTopologyDescription:
		p.member = true
	case wire.KeyShareFetch, wire.KeyShareAcknowledge:
		p = price{outer: 1 << 10, inner: 1 << 10, member: true}
	case wire.KeyDescribeGroups, wire.KeyConsumerGroupDescribe, wire.KeyShareGroupDescribe, wire.KeyStreamsGroupDescribe,
		wire.KeyOffsetFetch, wire.KeyDescribeShareGroupOffsets, wire.KeyDeleteGroups, wire.KeyDescribeTransactions:
		p.outer, p.lossy = 2<<10, 256<<10
	case wire.KeyFetch:
		p.inner = 768 // includes the partition's fetch session entry
	case wire.KeyCreateTopics:
		p.outer = 16 << 10
	case wire.KeyDescribeConfigs, wire.KeyAlterConfigs, wire.KeyIncrementalAlterConfigs:
		p.outer = 8 << 10 // covers all settings of one resource
	}
	return p
}

// of estimates the bytes of memory that a request needs. The body counts several times, because handlers copy its
// content into records and responses.
func (p price) of(size wire.Size, bodyBytes int) int64 {
	return 2*size.Decoded + 4*int64(bodyBytes) + p.outer*size.Outer + p.inner*size.Inner + p.name*size.Names +
		p.lossy*size.Lossy
}

// Cost returns the bytes of memory to reserve for handling req, given the measured size of its body.
func Cost(req *wire.Request, size wire.Size) int64 { return priceOf(req.Key).of(size, len(req.Body)) }

// rejectionPrice returns the factors for estimating the memory of a response that fails every entry of a request with
// the same error.
func rejectionPrice() price { return price{outer: 1 << 10, inner: 1 << 10} }
