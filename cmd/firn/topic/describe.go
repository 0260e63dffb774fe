package topic

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// topicDescriptions is the result of `topic describe`.
type topicDescriptions struct {
	Topics []topicDescription `json:"topics"`

	showDefaults bool
}

type topicDescription struct {
	Topic      string                 `json:"topic"`
	ID         string                 `json:"id"`
	Internal   bool                   `json:"internal"`
	Replicas   int                    `json:"replicas"`
	Configs    []configDescription    `json:"configs"`
	Partitions []partitionDescription `json:"partitions"`
	Notes      []string               `json:"notes"`
	Table      *view.TopicTable       `json:"table,omitempty"`
	Source     *view.TopicSource      `json:"source,omitempty"`
	Link       string                 `json:"link,omitempty"`
	Storage    *topicStorage          `json:"storage,omitempty"`
}

type configDescription struct {
	Name      string  `json:"name"`
	Value     *string `json:"value"` // null if the broker returns no value, as for a sensitive setting
	Source    string  `json:"source"`
	Sensitive bool    `json:"sensitive"`
}

// partitionDescription describes one partition's replicas and offsets. [Start, End) is readable, [LocalStart, End) is
// on the leader's disk, and [Start, TieredEnd) is in the bucket. An offset is nil if the broker did not report it.
type partitionDescription struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	Offline     []int32 `json:"offline_replicas"`
	Start       *int64  `json:"start_offset"`
	End         *int64  `json:"end_offset"`
	// LogEnd is the end of the leader's log. The records from End up to it are not committed yet.
	LogEnd     *int64 `json:"log_end_offset"`
	LocalStart *int64 `json:"local_start_offset"`
	TieredEnd  *int64 `json:"tiered_end_offset"`
	Error      string `json:"error,omitempty"`

	Followers []followerDescription `json:"followers"`
	// Adding and Removing are the replicas that a running reassignment adds and removes.
	Adding   []int32 `json:"adding_replicas"`
	Removing []int32 `json:"removing_replicas"`
}

func describeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe NAME…",
		Short: "Show the settings, partitions, replicas and offsets of topics",
		Long: "Show the settings of topics with the source of each, and the leader, ISR and offsets of every\n" +
			"partition. Notes point out settings without effect, and replicas that are missing from an ISR.\n" +
			"Sizes, timestamps and cost appear if firn's HTTP listener responds and you may read the topic.\n\n" +
			"LAG shows as BROKER:LAG how many offsets each follower is behind the leader's log end offset. From\n" +
			"one second on, it adds the time since the follower was last caught up, as in 2:50/15s; ? means\n" +
			"unknown. REASSIGNMENT shows the replicas being added (+4) and removed (-3), if you may describe the\n" +
			"cluster.\n\n" +
			"The command works without a controller, and waits 5 seconds for a broker that is not responding.\n" +
			"Notes then name the missing offsets and the brokers with stale metadata.",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	server := cli.AddHTTPFlag(cmd)
	showDefaults := cmd.Flags().BoolP("all", "a", false,
		"also show settings at their default value (JSON always includes them)")
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, names []string) (*topicDescriptions, error) {
		described, err := describeTopics(client, server, names)
		if described != nil {
			described.showDefaults = *showDefaults
		}
		return described, err
	})
}

func describeTopics(client *cli.Session, server *cli.HTTPFlag, names []string) (*topicDescriptions, error) {
	topics, brokers, err := topicMetadata(client, names)
	if err != nil {
		return nil, fmt.Errorf("describe topics: %w", err)
	}
	var known []string
	var failed []error
	for _, name := range names {
		if err := topics[name].Err; err != nil {
			failed = append(failed, fmt.Errorf("topic %s: %w", name, err))
			continue
		}
		known = append(known, name)
	}
	described := &topicDescriptions{Topics: []topicDescription{}}
	if len(known) == 0 {
		return nil, cli.Failures("topic", len(names), failed)
	}
	configs, err := brokers.topicConfigs(known)
	if err != nil {
		return nil, fmt.Errorf("describe the settings of %s: %w", strings.Join(known, ", "), err)
	}
	leaders := askLeaders(brokers, topics)
	replicas := askReplicas(brokers, topics, leaders)
	isFirn := sync.OnceValue(func() bool { return isFirn(brokers) })
	for _, name := range known {
		topic := describeTopic(topics[name], leaders.offsets)
		topic.Notes = append(topic.Notes, brokers.notes(&topic)...)
		replicas.complete(&topic)
		resource, err := configs.On(name, nil)
		if err == nil {
			err = resource.Err
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("settings of topic %s: %w", name, err))
		}
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			topic.Notes = append(topic.Notes, "settings are not shown: they require the DescribeConfigs permission")
		}
		topic.Configs = describeConfigs(resource.Configs)
		topic.Table = describeTable(client, server, &topic)
		topic.Link = brokers.links[name]
		if topic.Source = brokers.sources[name]; topic.Source == nil && topic.compacted() && isFirn() {
			topic.Notes = append(topic.Notes, compactionNotes(client, server, &topic)...)
		}
		topic.Notes = append(topic.Notes, topic.syncNotes()...)
		topic.Notes = append(topic.Notes, topic.effectNotes(resource.Configs)...)
		if note := cappedNote(brokers, &topic); note != "" {
			topic.Notes = append(topic.Notes, note)
		}
		described.Topics = append(described.Topics, topic)
	}
	// If a broker is unresponsive or has stale metadata, the size query would be slow and incomplete.
	if len(brokers.silent) == 0 && len(brokers.stale) == 0 {
		addStorage(client, server, described.Topics)
	}
	if len(names) == 1 && len(failed) == 1 {
		return described, failed[0] // cli.Failures would suppress the partition table
	}
	return described, cli.Failures("topic", len(names), failed)
}

func describeTopic(detail kadm.TopicDetail, offsets cli.TopicOffsets) topicDescription {
	topic := topicDescription{Topic: detail.Topic, ID: kafka.UUID(detail.ID).String(), Internal: detail.IsInternal,
		Replicas: detail.Partitions.NumReplicas(), Configs: []configDescription{}, Notes: []string{}}
	for _, p := range detail.Partitions.Sorted() {
		partition := partitionDescription{Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
			Replicas: emptyNotNull(p.Replicas), ISR: emptyNotNull(p.ISR), Offline: emptyNotNull(p.OfflineReplicas)}
		if p.Err != nil {
			partition.Error = p.Err.Error()
		}
		partition.Start = offsets.Start.Of(detail.Topic, p.Partition)
		partition.End = offsets.End.Of(detail.Topic, p.Partition)
		partition.LocalStart = offsets.LocalStart.Of(detail.Topic, p.Partition)
		partition.TieredEnd = offsets.LastTiered.Of(detail.Topic, p.Partition)
		if partition.TieredEnd != nil {
			*partition.TieredEnd++ // ListOffsets returns the last tiered offset, but TieredEnd is exclusive
		}
		topic.Partitions = append(topic.Partitions, partition)
	}
	return topic
}

// emptyNotNull makes a list appear as [] in JSON when it is empty.
func emptyNotNull(list []int32) []int32 {
	if list == nil {
		return []int32{}
	}
	return list
}

func describeConfigs(configs []kadm.Config) []configDescription {
	described := make([]configDescription, 0, len(configs))
	for _, config := range configs {
		described = append(described, configDescription{Name: config.Key, Value: config.Value,
			Source: config.Source.String(), Sensitive: config.Sensitive})
	}
	slices.SortFunc(described, func(a, b configDescription) int { return strings.Compare(a.Name, b.Name) })
	return described
}

// compacted reports whether the topic's cleanup policy asks for compaction.
func (t *topicDescription) compacted() bool {
	for _, config := range t.Configs {
		if config.Name == "cleanup.policy" && config.Value != nil {
			return slices.Contains(strings.Split(*config.Value, ","), "compact")
		}
	}
	return false
}

// syncNotes returns notes that count the partitions below min.insync.replicas and the other under-replicated
// partitions.
func (t *topicDescription) syncNotes() (notes []string) {
	minimum := 1
	for _, config := range t.Configs {
		if config.Name == "min.insync.replicas" && config.Value != nil {
			minimum, _ = strconv.Atoi(*config.Value) // an invalid value means no minimum
		}
	}
	var lacking, stopped int
	for i := range t.Partitions {
		switch p := &t.Partitions[i]; {
		case p.Leader < 0: // the partition's row already shows that it has no leader
		case len(p.ISR) < min(minimum, len(p.Replicas)-len(p.Adding)):
			stopped++
		case len(p.ISR) < len(p.Replicas)-len(p.Adding):
			lacking++
		}
	}
	if stopped > 0 {
		notes = append(notes, fmt.Sprintf("%s with fewer in-sync replicas than min.insync.replicas=%d: writes with "+
			"acks=all are rejected, and consumers receive no new records", human.Count(stopped, "partition"), minimum))
	}
	if lacking > 0 {
		notes = append(notes, human.Count(lacking, "partition")+" with out-of-sync replicas: their brokers are down or "+
			"catching up")
	}
	return notes
}

// firnSetting is a broker setting that only firn has.
const firnSetting = "firn.log.flush.policy"

// isFirn reports whether the cluster runs firn, by asking a broker for a setting that Apache Kafka lacks. It returns
// false if the request fails.
func isFirn(brokers *brokerStates) bool {
	_, known := brokerSetting(brokers, firnSetting)
	return known
}

// brokerSetting returns the value of a setting on the first responding broker. known is false if the request fails or
// the broker reports no value.
func brokerSetting(brokers *brokerStates, name string) (value string, known bool) {
	if len(brokers.responding) == 0 {
		return "", false
	}
	client, broker := brokers.client, brokers.responding[0]
	request := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType = kmsg.ConfigResourceTypeBroker
	resource.ResourceName = strconv.Itoa(int(broker))
	resource.ConfigNames = []string{name}
	request.Resources = append(request.Resources, resource)
	response, err := request.RequestWith(client.Ctx, client.Broker(int(broker)))
	if err != nil {
		return "", false
	}
	for _, resource := range response.Resources {
		for _, config := range resource.Configs {
			if config.Name == name && config.Value != nil {
				return *config.Value, true
			}
		}
	}
	return "", false
}

// cappedNote returns a note if topic is __consumer_offsets or __transaction_state and has fewer replicas than
// configured. Otherwise it returns "".
func cappedNote(brokers *brokerStates, topic *topicDescription) string {
	setting, ok := map[string]string{
		kafka.GroupMetadataTopic:    "offsets.topic.replication.factor",
		kafka.TransactionStateTopic: "transaction.state.log.replication.factor",
	}[topic.Topic]
	if !ok {
		return ""
	}
	value, _ := brokerSetting(brokers, setting)
	if asked, err := strconv.Atoi(value); err != nil || asked <= topic.Replicas {
		return ""
	}
	return fmt.Sprintf("%s instead of %s=%s: the topic gets more as brokers join the cluster",
		human.Count(topic.Replicas, "replica"), setting, value)
}
