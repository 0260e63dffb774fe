package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/settings"
)

// alterTopics draws the settings of one feature anew, again and again: tiered storage, retention, cleanup policy,
// minimum ISR. At the end each topic has the values that were last acknowledged.
func alterTopics(a *actor) {
	expected := map[string]map[string]string{}
	unsure := map[string]bool{} // a request without a response may act at any later time
	a.work(func(a *actor) {
		admin := a.admin(kgo.RequestRetries(0))
		defer admin.Close()
		variations := slices.Clone(a.model.variations)
		for _, v := range a.model.variations {
			if v.name == "tiered-storage" { // its changes take the most steps
				variations = append(variations, v, v, v)
			}
		}
		for pace := oneOf(a.random, 2, 6) * int(a.session); !a.over(); {
			time.Sleep(upTo(a.random, time.Duration(pace)))
			name, settings := oneOf(a.random, a.sharedTopics()...).name, oneOf(a.random, variations...).draw(a.random)
			values, err := alterTopic(admin, name, settings)
			a.tracef("altered %s to %v: %v", name, settings, err)
			if unsure[name] = unsure[name] || err != nil; expected[name] == nil {
				expected[name] = map[string]string{}
			}
			maps.DeleteFunc(values, func(key, _ string) bool { return a.othersAlter(key) })
			maps.Copy(expected[name], values)
		}
	})
	a.on(checking, func(a *actor) {
		admin := a.admin()
		defer admin.Close()
		for _, t := range a.sharedTopics() {
			if _, enabled := a.faults.tieredAgain.Load(t.name); enabled {
				delete(expected[t.name], "remote.storage.enable")
			}
			if !unsure[t.name] && !a.has("missed-changes") {
				a.within(time.Minute, t.name+" has its settings", func() error { return hasSettings(admin, t.name, expected[t.name]) })
			}
		}
	})
}

// othersAlter reports whether another workload changes a setting too, so that its last value is not known.
func (s *simulation) othersAlter(key string) bool {
	return s.has("undo-records") && strings.HasPrefix(key, "retention.") ||
		s.has("pack-objects") && key == settings.RemotePack
}

func alterTopic(admin *kadm.Client, name string, settings []string) (map[string]string, error) {
	values := map[string]string{}
	var changes []kadm.AlterConfig
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key], changes = value, append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	ctx, cancel := request()
	defer cancel()
	responses, err := admin.AlterTopicConfigs(ctx, changes, name)
	if err == nil {
		err = responses[0].Err
	}
	return values, err
}

func hasSettings(admin *kadm.Client, name string, expected map[string]string) error {
	ctx, cancel := request()
	defer cancel()
	described, err := admin.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return err
	}
	for _, config := range described[0].Configs {
		if want, set := expected[config.Key]; set && config.MaybeValue() != want {
			return fmt.Errorf("%s is %s, not %s", config.Key, config.MaybeValue(), want)
		}
	}
	return described[0].Err
}
