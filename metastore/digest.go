package metastore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

// digestsOf hashes the replicated key spaces of a state database snapshot. It returns one digest per kind of key, where
// a kind is a space plus the key's first byte.
func digestsOf(ctx context.Context, frozen *state.Snapshot) ([]command.Digest, error) {
	var digests []command.Digest
	kind, sum := "", sha256.New()
	endKind := func() {
		if kind != "" {
			digests = append(digests, command.Digest{Kind: kind, Sum: [16]byte(sum.Sum(nil))})
		}
		sum.Reset()
	}
	var record []byte
	for _, space := range state.ReplicatedSpaces() {
		err := frozen.Scan(space, state.Range{}, func(key, value []byte) error {
			if next := string(append([]byte{byte(space)}, key[:min(1, len(key))]...)); next != kind {
				endKind()
				kind = next
			}
			value = canonical(kind, value)
			record = append(binary.AppendUvarint(record[:0], uint64(len(key))), key...)
			record = append(binary.AppendUvarint(record, uint64(len(value))), value...)
			_, _ = sum.Write(record) // a hash never fails
			return ctx.Err()
		})
		if err != nil {
			return nil, fmt.Errorf("hash the metadata: %w", err)
		}
	}
	endKind()
	return digests, nil
}

// canonical normalizes a value that different releases store differently for the same command, so that the digests
// match. After an upgrade, a value keeps its old encoding until it is next written.
func canonical(kind string, value []byte) []byte {
	if kind != string(state.SpaceTier)+string(keyTier) {
		return value
	}
	tier, err := parseTier(value)
	if err != nil {
		return value
	}
	tier.EndsInEpochZero = false // old tier states do not distinguish leader epoch 0 from an unknown epoch
	return encodeTier(tier)
}

// kindNames converts Digest.Kind values to distinct, human-readable names such as "topics".
func kindNames(kinds []string) (names []string) {
	metadata := map[byte]string{
		keyBroker: "brokers", keyTopic: "topics", keyPartition: "partitions", keyBrokerConfig: "broker configs",
		keyGroupConfig: "group configs", keyVoters: "voters", keyACL: "ACLs", keyCredential: "users", keyQuota: "quotas",
		keyNextProducer: "producer ids", keyAttachment: "attachments", keyLink: "links",
	}
	for _, kind := range kinds {
		name := "tiered storage"
		if state.Space(kind[0]) != state.SpaceTier {
			name = cmp.Or(metadata[kind[len(kind)-1]], "cluster state")
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
