package command

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// RequestDigests makes each node hash its metadata as it is at this entry, and propose ReportDigests. It changes
// nothing.
type RequestDigests struct{}

// ReportDigests is a node's response to the RequestDigests at Index. It does not change the metadata.
type ReportDigests struct {
	Index   uint64
	Node    kafka.BrokerID
	Digests []Digest
}

// Digest is the hash of all metadata records of one kind.
type Digest struct {
	Kind string // the key space and the first byte of the keys
	Sum  [16]byte
}

// Type is TypeRequestDigests.
func (RequestDigests) Type() Type { return TypeRequestDigests }

// Type is TypeReportDigests.
func (ReportDigests) Type() Type { return TypeReportDigests }

func (RequestDigests) appendBody(dst []byte) []byte { return dst }

func (c ReportDigests) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(binary.AppendUvarint(dst, c.Index), int64(c.Node))
	return AppendList(dst, c.Digests, func(dst []byte, d Digest) []byte {
		return append(AppendString(dst, d.Kind), d.Sum[:]...)
	})
}

func readDigestBody(kind Type, c *Cursor) Command {
	if kind == TypeRequestDigests {
		return RequestDigests{}
	}
	const minBytes = 1 + 16 // an empty kind and the sum
	return ReportDigests{Index: c.Uvarint(), Node: c.Broker(), Digests: readList(c, minBytes, func(c *Cursor) Digest {
		return Digest{Kind: c.String(), Sum: c.UUID()}
	})}
}

// Comparison is the result of comparing the nodes' metadata at one index. It is stored and sent as JSON.
type Comparison struct {
	Index    uint64
	Compared []kafka.BrokerID
	Missing  []kafka.BrokerID // nodes that did not report in time
	// Differing are the nodes that disagree with the majority of the compared nodes. If there is no majority, it lists all
	// compared nodes.
	Differing []kafka.BrokerID
	Kinds     []string // the kinds of metadata records that differ
}

// Compare compares the reported digests, and lists the nodes that differ or have not reported.
func Compare(index uint64, nodes []kafka.BrokerID, reports map[kafka.BrokerID][]Digest) Comparison {
	result := Comparison{Index: index, Compared: slices.Sorted(maps.Keys(reports))}
	for _, id := range slices.Sorted(slices.Values(nodes)) {
		if !slices.Contains(result.Compared, id) {
			result.Missing = append(result.Missing, id)
		}
	}
	holders := map[Digest]int{}
	for _, id := range result.Compared {
		agreeing := 0
		for _, other := range reports {
			if slices.Equal(reports[id], other) {
				agreeing++
			}
		}
		if 2*agreeing <= len(reports) {
			result.Differing = append(result.Differing, id)
		}
		for _, digest := range reports[id] {
			holders[digest]++
		}
	}
	for digest, count := range holders {
		if count < len(reports) {
			result.Kinds = append(result.Kinds, digest.Kind)
		}
	}
	slices.Sort(result.Kinds)
	result.Kinds = slices.Compact(result.Kinds)
	return result
}
