package segment

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
)

// A segment's index (package tiering/index) has the segment's key with "idx" for "seg". It is deliberately no Kind of
// Key: ParseKey rejects it, so nothing that lists the bucket takes an index for data.

const (
	indexName = "idx"
	// IndexSuffix ends the key of an index.
	IndexSuffix = "." + indexName
)

// IndexPrefix returns the key prefix of the indexes of the segments that a cluster has written for a partition.
func IndexPrefix(clusterID kafka.UUID, tp kafka.TopicIDPartition) string {
	return strings.TrimSuffix(Prefix(clusterID, tp), KindSegment.keyName()+"/") + indexName + "/"
}

// IndexKey returns the object key of the segment's index.
func (k Key) IndexKey() string {
	name := k.String()
	name = name[strings.LastIndexByte(name, '/')+1:][:nameLength]
	return IndexPrefix(k.ClusterID, k.Partition) + name + IndexSuffix
}

// ParseIndexKey returns the key of the segment that an index belongs to. It accepts only the exact format of IndexKey.
func ParseIndexKey(text string) (Key, error) {
	key, ok := parseKey(strings.Replace(text, "/"+indexName+"/", "/"+KindSegment.keyName()+"/", 1))
	if !ok || key.IndexKey() != text {
		return Key{}, fmt.Errorf("%q is not the key of an index", text)
	}
	return key, nil
}
