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
// The folders of the tiered topics divide the keys into gaps, which are searched in parallel. That takes one request
// for each tiered topic and each other folder, however many objects they have.
func (p *Plan) Orphans(ctx context.Context, bucket objectstore.Bucket) ([]string, error) {
	prefix := p.Cluster.Hex() + "/"
	known, dividers, starts := p.knownFolders(), map[string]bool{}, []string{prefix}
	for _, topic := range p.newest.Topics {
		if len(topic.Partitions) > 0 && topic.Partitions[0].Tiered {
			folder := segment.TopicPrefix(p.Cluster, topic.ID)
			dividers[folder], starts = true, append(starts, pastFolder(folder))
		}
	}
	search := func(ctx context.Context, start string) ([]string, error) {
		return topicFoldersAfter(ctx, bucket, prefix, start, dividers)
	}
	var folders []string
	window := limit.Window[string]{Items: objectstore.MaxRequests}
	for found, err := range limit.Ordered(ctx, window, limit.Each(starts), search) {
		if err != nil {
			return nil, fmt.Errorf("list the folders of cluster %s: %w", p.Cluster.Hex(), err)
		}
		folders = append(folders, found...)
	}
	slices.Sort(folders)
	folders = slices.Compact(folders) // a divider without objects does not end a gap
	return slices.DeleteFunc(folders, func(folder string) bool { return known[folder] }), nil
}

// knownFolders returns the folders of the topics that can be restored, or that the new cluster will delete.
func (p *Plan) knownFolders() map[string]bool {
	known := map[string]bool{}
	for _, topic := range p.newest.Topics {
		known[segment.TopicPrefix(p.Cluster, topic.ID)] = true
	}
	if p.selected {
		return known
	}
	for _, deleted := range p.newest.Deleted {
		known[segment.TopicPrefix(p.Cluster, deleted.Topic.ID)] = true
	}
	for _, deletion := range p.Inheritance.Deletions {
		known[segment.TopicPrefix(p.Cluster, deletion.ID)] = true
	}
	return known
}

// topicFoldersAfter returns the topic folders below prefix that follow the key start, up to the first of the dividers.
func topicFoldersAfter(ctx context.Context, bucket objectstore.Bucket, prefix, start string, dividers map[string]bool,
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
		if dividers[folder] {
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
