package checkpoint

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

const (
	rootPath    = "/meta/ckpt/"
	shardPath   = "/meta/shard/"
	rootSuffix  = ".ckpt"
	shardSuffix = ".shard"
	claimName   = "/claim"

	indexDigits = 20
	idDigits    = 32
)

func rootPrefix(cluster kafka.UUID) string  { return cluster.Hex() + rootPath }
func shardPrefix(cluster kafka.UUID) string { return cluster.Hex() + shardPath }
func claimKey(cluster kafka.UUID) string    { return cluster.Hex() + claimName }

// Key returns the root's object key in the bucket.
func (r *Root) Key() string { return KeyOf(r.ClusterID, r.id()) }

func (r *Root) id() command.CheckpointID { return command.CheckpointID{Index: r.Index, ID: r.ID} }

// KeyOf returns the key of a checkpoint's root.
func KeyOf(cluster kafka.UUID, id command.CheckpointID) string {
	return fmt.Sprintf("%s%0*d-%s%s", rootPrefix(cluster), indexDigits, id.Index, id.ID.Hex(), rootSuffix)
}

func (s *shardRef) key(cluster kafka.UUID) string {
	return shardPrefix(cluster) + s.id.Hex() + shardSuffix
}

// parseRootKey extracts the checkpoint id from a root's key. It returns false for any other key.
func parseRootKey(cluster kafka.UUID, key string) (command.CheckpointID, bool) {
	name, found := strings.CutPrefix(key, rootPrefix(cluster))
	if !found || len(name) != indexDigits+1+idDigits+len(rootSuffix) || !strings.HasSuffix(name, rootSuffix) {
		return command.CheckpointID{}, false
	}
	index, err := strconv.ParseUint(name[:indexDigits], 10, 64)
	id, idErr := parseHex(name[indexDigits+1:][:idDigits])
	return command.CheckpointID{Index: index, ID: id}, err == nil && idErr == nil && name[indexDigits] == '-'
}

// parseHex reads an id of 32 hexadecimal digits.
func parseHex(digits string) (id kafka.UUID, err error) {
	if len(digits) != idDigits {
		return id, fmt.Errorf("%q is not an id of %d hexadecimal digits", digits, idDigits)
	}
	_, err = hex.Decode(id[:], []byte(digits))
	return id, err
}

// ParseClusterID parses a cluster id in either form: 32 hexadecimal digits, as in the bucket's keys, or Kafka's 22
// characters.
func ParseClusterID(text string) (kafka.UUID, error) {
	if len(text) == idDigits {
		id, err := parseHex(text)
		if err != nil {
			return id, fmt.Errorf("%q is not a cluster id: %w", text, err)
		}
		return id, nil
	}
	id, err := kafka.ParseUUID(text)
	if err != nil {
		return id, fmt.Errorf("%q is not a cluster id: expected 32 hexadecimal digits or 22 characters of URL-safe base64",
			text)
	}
	return id, nil
}
