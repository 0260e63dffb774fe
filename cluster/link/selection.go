package link

import (
	"fmt"
	"regexp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/pattern"
	"github.com/firnlog/firn/metastore/image"
)

// Selection holds the compiled patterns that select the topics and groups that a link copies.
type Selection struct {
	topics, exclude, groups *regexp.Regexp // nil for an empty pattern
}

// Select compiles a link's --topics, --exclude and --groups patterns.
func Select(link *image.Link) (s Selection, err error) {
	for _, p := range []struct {
		option, text string
		into         **regexp.Regexp
	}{{"topics", link.Topics, &s.topics}, {"exclude", link.Exclude, &s.exclude}, {"groups", link.Groups, &s.groups}} {
		if p.text == "" {
			continue
		}
		if *p.into, err = pattern.CompileWhole(p.text); err != nil {
			return s, fmt.Errorf("--%s is not a valid regular expression: %w: %w", p.option, err, kafka.InvalidRequest)
		}
	}
	return s, nil
}

// Topic reports whether the link selects a topic for copying. The brokers' internal topics are never selected.
func (s Selection) Topic(name string) bool {
	switch name {
	case "__share_group_state", "__cluster_metadata", "__remote_log_metadata":
		return false
	}
	return !kafka.IsInternalTopic(name) && (s.topics == nil || s.topics.MatchString(name)) &&
		(s.exclude == nil || !s.exclude.MatchString(name))
}

// Group reports whether the link copies the offsets of a group.
func (s Selection) Group(name string) bool { return s.groups == nil || s.groups.MatchString(name) }
