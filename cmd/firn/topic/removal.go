package topic

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/removal"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tagged"
)

// countTimeout limits each check that precedes a change.
const countTimeout = removal.Timeout

// Warnings maps topic names to warning lines for stderr. The key "" holds warnings about the command as a whole.
type Warnings map[string][]string

// Print writes the warnings to out, sorted by topic.
func (w Warnings) Print(out io.Writer) {
	for _, topic := range cli.SortedKeys(w) {
		prefix := "firn: warning: "
		if topic != "" {
			prefix += "topic " + topic + ": "
		}
		for _, line := range w[topic] {
			fmt.Fprintln(out, cli.Printable(prefix+line))
		}
	}
}

// Warnings estimates how many records the change will remove from the named topics, or from all topics if names is
// empty, and explains how to keep or recover them. Call it before making the change. A failed check is also reported as
// a warning.
func (c Change) Warnings(client *cli.Session, server *cli.HTTPFlag, names []string) Warnings {
	warnings := Warnings{}
	if !slices.ContainsFunc(removal.Settings(), c.touches) {
		return warnings
	}
	client = client.Within(countTimeout)
	defer client.Cancel(nil)
	const unchecked = "failed to check whether the change removes records: "
	var broker kmsg.Requestor = client
	if c.Source == kmsg.ConfigSourceDynamicBrokerConfig {
		broker = client.Broker(int(c.Broker))
	}
	topics, err := DescribeSettings(client, broker, names, append(removal.Settings(), settings.UndoMs))
	if err == nil {
		c.static, err = c.fallbackRetention(client)
	}
	if err != nil {
		warnings[""] = append(warnings[""], unchecked+err.Error())
	}
	lowered, advice, undo := map[removal.Limits][]string{}, map[string]string{}, newUndoCheck(client)
	for _, topic := range topics {
		name := topic.ResourceName
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			warnings[name] = []string{unchecked + err.Error()}
			continue
		}
		before, after := c.apply(topic.Configs)
		if limit := removal.Tightened(before, after); limit.Any() {
			lowered[limit] = append(lowered[limit], name)
			advice[name] = removal.RevertAdvice(name, before, after, undo.possible(name, c.overrides(topic.Configs)))
		}
	}
	for limit, names := range lowered {
		for name, count := range countRemoved(client, server, limit, names) {
			if lines := count.Warnings(name, limit, c.DryRun, advice[name]); lines != nil {
				warnings[name] = lines
			}
		}
	}
	return warnings
}

// fallbackRetention returns a broker's log.retention.minutes and log.retention.hours, which may take effect if the
// change deletes retention.ms or log.retention.ms. It returns an empty map if the change leaves the retention time
// alone or sets it in milliseconds.
func (c Change) fallbackRetention(client *cli.Session) (map[string]string, error) {
	static := map[string]string{}
	if !c.touches(retentionMs) || c.Values[retentionMs] != nil || c.Values["log."+retentionMs] != nil {
		return static, nil
	}
	for _, name := range []string{"log.retention.minutes", "log.retention.hours"} {
		if value, known := anyBrokerSetting(client, name); known {
			static[name] = value
		}
	}
	if len(static) == 0 {
		return nil, errors.New("the brokers' default retention is unknown: it requires DescribeConfigs on the cluster")
	}
	return static, nil
}

func anyBrokerSetting(client *cli.Session, name string) (value string, known bool) {
	brokers, _ := client.Admin.ListBrokers(client.Ctx) // after an error there are no brokers, so known is false
	return brokerSetting(&brokerStates{client: client, responding: brokers.NodeIDs()}, name)
}

// DescribeSettings describes the settings in keys, with their synonyms, for the named topics, or for all non-internal
// topics if names is empty.
func DescribeSettings(client *cli.Session, broker kmsg.Requestor, names, keys []string) (
	[]kmsg.DescribeConfigsResponseResource, error,
) {
	if len(names) == 0 {
		all, err := client.Admin.ListTopics(client.Ctx)
		if names = all.Names(); err != nil || len(names) == 0 {
			return nil, err
		}
	}
	request := kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	for _, name := range names {
		resource := kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys,
		}
		tagged.Ask(&resource.UnknownTags)
		request.Resources = append(request.Resources, resource)
	}
	response, err := request.RequestWith(client.Ctx, broker)
	if err != nil {
		return nil, err
	}
	return response.Resources, nil
}

// overrides returns a topic's own settings, with firn.undo.ms as it will be after the change.
func (c Change) overrides(configs []kmsg.DescribeConfigsResponseResourceConfig) map[string]string {
	own := map[string]string{}
	if limit := c.Values[settings.DefaultUndoMs]; limit != nil {
		own[settings.UndoMs] = *limit
	}
	for i := range configs {
		// Accept remote.storage.enable from any source: a topic that was tiered by default stores it as its own setting, but
		// DescribeConfigs reports it as a default.
		config := &configs[i]
		if (config.Source == kmsg.ConfigSourceDynamicTopicConfig || config.Name == remoteStorage) && config.Value != nil {
			own[config.Name] = *config.Value
		}
	}
	if limit, changed := c.Values[settings.UndoMs]; limit != nil {
		own[settings.UndoMs] = *limit
	} else if changed {
		delete(own, settings.UndoMs)
	}
	return own
}

// undoCheck lazily reads and caches the cluster state that decides whether an undo is possible.
type undoCheck struct {
	isKafka func() bool
	limit   func() (string, bool) // returns the brokers' default of firn.undo.ms, or false if it cannot be read
}

func newUndoCheck(client *cli.Session) undoCheck {
	return undoCheck{
		isKafka: sync.OnceValue(func() bool {
			_, _, err := client.FeatureLevel(client)
			return errors.Is(err, cli.ErrNoFeatureLevel)
		}),
		limit: sync.OnceValues(func() (string, bool) { return anyBrokerSetting(client, settings.DefaultUndoMs) }),
	}
}

func (u undoCheck) possible(topic string, overrides map[string]string) removal.Undo {
	if !settings.IsTiered(overrides) || u.isKafka() {
		return removal.UndoImpossible
	}
	known := true
	undo := settings.UndoOf(topic, overrides, func(name string) (value string, explicit bool) {
		if name != settings.DefaultUndoMs {
			return "", false
		}
		value, known = u.limit()
		return value, known
	})
	switch {
	case !known:
		return removal.UndoUnknown
	case undo.On():
		return removal.UndoPossible
	}
	return removal.UndoImpossible
}
