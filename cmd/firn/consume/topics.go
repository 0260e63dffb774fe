package consume

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// discoveryInterval is how often --follow polls for new topics and partitions.
const discoveryInterval = 2 * time.Second

// topicChoice holds the topic arguments: either names or regular expressions.
type topicChoice struct {
	Names    []string
	patterns []*regexp.Regexp
}

func newTopicChoice(args []string, asPatterns bool) (topicChoice, error) {
	args = slices.Compact(slices.Sorted(slices.Values(args)))
	if !asPatterns {
		return topicChoice{Names: args}, nil
	}
	var choice topicChoice
	for _, arg := range args {
		pattern, err := regexp.Compile(arg)
		if err != nil {
			return choice, err
		}
		choice.patterns = append(choice.patterns, pattern)
	}
	return choice, nil
}

// find returns the metadata of the chosen topics. It fails if a named topic does not exist, or if no topic matches any
// pattern. Patterns never match internal topics.
func (c topicChoice) find(client *cli.Session) (kadm.TopicDetails, error) {
	if c.patterns == nil {
		return records.FindTopics(client.Ctx, client.Admin, c.Names)
	}
	topics, err := client.Admin.ListTopics(client.Ctx)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	for name, detail := range topics {
		if detail.Err != nil || !slices.ContainsFunc(c.patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) }) {
			delete(topics, name)
		}
	}
	if len(topics) == 0 {
		return nil, fmt.Errorf("no topic matches %s: `firn topic list` lists the topics", c)
	}
	return topics, nil
}

// String returns the names or patterns, joined by "or".
func (c topicChoice) String() string { return strings.Join(c.texts(), " or ") }

// texts returns the names, or the patterns as strings.
func (c topicChoice) texts() []string {
	if c.patterns == nil {
		return c.Names
	}
	texts := make([]string, len(c.patterns))
	for i, pattern := range c.patterns {
		texts[i] = pattern.String()
	}
	return texts
}

// discovery finds topics and partitions created during --follow. They are read from the beginning.
type discovery struct {
	choice topicChoice
	known  map[string]map[int32]bool
	next   time.Time
}

func newDiscovery(choice topicChoice, spans TopicSpans) *discovery {
	d := &discovery{choice: choice, known: make(map[string]map[int32]bool), next: time.Now().Add(discoveryInterval)}
	for topic, partitions := range spans {
		for partition := range partitions {
			d.note(topic, partition)
		}
	}
	return d
}

// note marks a partition as known, and reports whether it was unknown before.
func (d *discovery) note(topic string, partition int32) bool {
	if d.known[topic] == nil {
		d.known[topic] = make(map[int32]bool)
	}
	isNew := !d.known[topic][partition]
	d.known[topic][partition] = true
	return isNew
}

// extend starts consuming new partitions, checking at most once per discoveryInterval. A failed lookup is retried
// later.
func (d *discovery) extend(client *cli.Session, r *Reading) {
	if time.Now().Before(d.next) {
		return
	}
	d.next = time.Now().Add(discoveryInterval)
	topics, err := d.choice.find(client)
	if err != nil {
		return
	}
	found := make(map[string]map[int32]kgo.Offset)
	for topic, detail := range topics {
		for partition := range detail.Partitions {
			if !d.note(topic, partition) {
				continue
			}
			if found[topic] == nil {
				found[topic] = make(map[int32]kgo.Offset)
			}
			found[topic][partition] = kgo.NewOffset().AtStart()
			r.add(topic, partition, records.Span{End: math.MaxInt64})
		}
	}
	if len(found) > 0 {
		client.AddConsumePartitions(found)
	}
}
