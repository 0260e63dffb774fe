package consumer

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/pattern"
)

// resolveInterval is the minimum time between two evaluations of a group's regular expressions against the topics, as
// in Kafka. It saves work, because the metadata changes often but the set of topics rarely does.
const resolveInterval = 10 * time.Second

// expression is a regular expression and the topics that it matches.
type expression struct {
	pattern *regexp.Regexp // nil if a stored pattern exceeds this release's limits; topics is then never refreshed
	topics  []string       // the matching topics, sorted
}

// matches reports whether a topic was among those that the expression matched.
func (e *expression) matches(topic string) bool {
	_, found := slices.BinarySearch(e.topics, topic)
	return found
}

// match returns the matching topics. As in Kafka, it includes only those that the requesting member may describe.
func match(compiled *regexp.Regexp, topics Topics, sight machine.Sight) []string {
	var matched []string
	for name := range topics.Names() {
		if compiled.MatchString(name) && (sight == nil || sight.SeesTopic(name)) {
			matched = append(matched, name)
		}
	}
	slices.Sort(matched)
	return matched
}

// resolve compiles a regular expression that is new to the group, and records the topics that it matches. Known
// expressions are left to refresh, which updates them together so that a new topic causes only one rebalance.
func (c *change) resolve(regex string, topics Topics, sight machine.Sight) error {
	if _, known := c.expressions[regex]; known || regex == "" {
		return nil
	}
	compiled, err := pattern.CompileWhole(regex) // must match whole topic names, as in Kafka
	if err != nil {
		return fmt.Errorf("invalid SubscribedTopicRegex %.200q (%w): %w", regex, err, kafka.InvalidRegularExpression)
	}
	c.setExpression(regex, &expression{pattern: compiled, topics: match(compiled, topics, sight)})
	return nil
}

// refresh matches the group's regular expressions against the topics again if the metadata has changed, at most once
// per resolveInterval. It returns true if the set of matching topics has changed for any expression.
func (c *change) refresh(topics Topics, sight machine.Sight) bool {
	if len(c.expressions) == 0 || topics == c.resolved || c.Now.Before(c.resolvedAt.Add(resolveInterval)) {
		return false
	}
	changed := false
	for _, regex := range sortedKeys(c.expressions) {
		e := c.expressions[regex]
		if e.pattern == nil {
			continue
		}
		if matched := match(e.pattern, topics, sight); !slices.Equal(matched, e.topics) {
			c.setExpression(regex, &expression{pattern: e.pattern, topics: matched})
			changed = true
		}
	}
	c.Then(func() { c.Group.resolved, c.Group.resolvedAt = topics, c.Now })
	return changed
}

// topicNames returns the sorted names of the topics that the group subscribes to, by name or by regular expression.
func (g *Group) topicNames() []string {
	names := maps.Clone(g.names)
	for regex := range g.regexs {
		if e, ok := g.expressions[regex]; ok {
			for _, name := range e.topics {
				names[name]++
			}
		}
	}
	return sortedKeys(names)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
