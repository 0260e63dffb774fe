package restore

import (
	"context"
	"encoding/hex"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Orphans returns the old cluster's topic folders that the new cluster will neither serve nor delete. They belong to
// topics that no checkpoint has or, in a restore of named topics, to deleted ones.
//
// The folders that are accounted for divide the keys into gaps, which are searched in parallel. That takes one request
// for each tiered topic and each other folder, however many objects they have.
func (p *Plan) Orphans(ctx context.Context, bucket objectstore.Bucket) ([]string, error) {
	known, starts := map[string]bool{}, []string{p.Cluster.Hex() + "/"}
	add := func(id kafka.TopicID, tiered bool) {
		folder := segment.TopicPrefix(p.Cluster, id)
		known[folder] = true
		if tiered {
			starts = append(starts, pastFolder(folder))
		}
	}
	for _, topic := range p.newest.Topics {
		add(topic.ID, len(topic.Partitions) > 0 && topic.Partitions[0].Tiered)
	}
	if !p.selected {
		for _, deleted := range p.newest.Deleted {
			add(deleted.Topic.ID, true)
		}
		for _, deletion := range p.Inheritance.Deletions {
			add(deletion.ID, true)
		}
	}
	search := func(ctx context.Context, start string) ([]string, error) {
		return unknownFoldersAfter(ctx, bucket, p.Cluster.Hex()+"/", start, known)
	}
	var orphans []string
	window := limit.Window[string]{Items: objectstore.MaxRequests}
	for found, err := range limit.Ordered(ctx, window, limit.Each(starts), search) {
		if err != nil {
			return nil, fmt.Errorf("list the folders of cluster %s: %w", p.Cluster.Hex(), err)
		}
		orphans = append(orphans, found...)
	}
	slices.Sort(orphans)
	return slices.Compact(orphans), nil // a known folder without objects does not end a gap
}

// unknownFoldersAfter returns the topic folders below prefix that follow the key start, up to the first known one.
func unknownFoldersAfter(ctx context.Context, bucket objectstore.Bucket, prefix, start string, known map[string]bool,
) (folders []string, err error) {
	for {
		var first string
		err := bucket.List(ctx, prefix, start, func(object objectstore.ObjectInfo) error {
			first = object.Key
			return fs.SkipAll
		})
		if err != nil || first == "" {
			return folders, err
		}
		name, _, _ := strings.Cut(first[len(prefix):], "/")
		folder := prefix + name + "/"
		if known[folder] {
			return folders, nil
		}
		if id, err := hex.DecodeString(name); err == nil && len(id) == len(kafka.TopicID{}) {
			folders = append(folders, folder)
		}
		start = pastFolder(folder)
	}
}

// pastFolder returns a key that is greater than all of firn's keys in a folder, and less than those of the next one.
func pastFolder(folder string) string { return folder + "~" }
