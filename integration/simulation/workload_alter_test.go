//go:build integration

package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// alterTopics draws the settings of one feature anew, again and again: tiered storage, retention, cleanup policy,
// minimum ISR. At the end each setting has a value that no acknowledged request has overwritten.
func alterTopics(a *actor) {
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
			a.tracef("altered %s to %v: %v", name, settings, a.alterTopic(admin, name, settings))
		}
	})
	a.on(checking, func(a *actor) {
		admin := a.admin()
		defer admin.Close()
		for _, t := range a.sharedTopics() {
			a.within(time.Minute, t.name+" has its settings", func() error { return a.hasSettings(admin, t.name) })
		}
	})
}

// alterations has the requests of all parts that change the settings of a topic.
type alterations struct {
	mu  sync.Mutex // guards the field below, and the alterations
	all []*alteration
}

type alteration struct {
	topic  string
	values map[string]string
	// acknowledged is zero without a successful response. Such a request may act at any later time.
	asked, acknowledged time.Time
}

// begin notes a request with settings KEY=VALUE. The caller reports its outcome.
func (l *alterations) begin(topic string, settings []string) (end func(error)) {
	asked := &alteration{topic: topic, values: map[string]string{}, asked: time.Now()}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		asked.values[key] = value
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, asked)
	return func(err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			asked.acknowledged = time.Now()
		}
	}
}

// mayBeLost treats the requests that were acknowledged since a time like those without a response. It reports
// whether there are any.
func (l *alterations) mayBeLost(since time.Time) (found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, one := range l.all {
		if !one.acknowledged.Before(since) {
			one.acknowledged, found = time.Time{}, true
		}
	}
	return found
}

// possible returns the values that a setting may have, or nil if no change of it was acknowledged.
func (l *alterations) possible(topic, key string) (values []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var last time.Time // when the last acknowledged request was sent
	for _, one := range slices.Backward(l.all) {
		value, sets := one.values[key]
		if !sets || one.topic != topic {
			continue
		}
		if one.acknowledged.IsZero() || !one.acknowledged.Before(last) {
			values = append(values, value)
		}
		if !one.acknowledged.IsZero() && last.IsZero() {
			last = one.asked
		}
	}
	if last.IsZero() {
		return nil
	}
	return values
}

func (s *simulation) alterTopic(admin *kadm.Client, name string, settings []string) error {
	var changes []kadm.AlterConfig
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	ctx, cancel := request()
	defer cancel()
	end := s.alterations.begin(name, settings)
	responses, err := admin.AlterTopicConfigs(ctx, changes, name)
	if err == nil {
		err = responses[0].Err
	}
	end(err)
	return err
}

func (s *simulation) hasSettings(admin *kadm.Client, name string) error {
	ctx, cancel := request()
	defer cancel()
	described, err := admin.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return err
	}
	for _, config := range described[0].Configs {
		if want := s.alterations.possible(name, config.Key); want != nil && !slices.Contains(want, config.MaybeValue()) {
			return fmt.Errorf("%s is %s, not one of %v", config.Key, config.MaybeValue(), want)
		}
	}
	return described[0].Err
}

func TestASettingHasAValueThatNothingHasOverwritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l alterations
		begin := func(topic, value string) func(error) {
			time.Sleep(time.Second)
			return l.begin(topic, []string{"key=" + value})
		}
		begin("t", "unanswered")(context.DeadlineExceeded)
		if l.possible("t", "key") != nil {
			t.Error("a request without a response must leave the first value possible")
		}
		begin("t", "overwritten")(nil)
		endSlow := begin("t", "concurrent")
		begin("t", "last")(nil)
		endSlow(nil)
		begin("other", "elsewhere")(nil)
		if got := l.possible("t", "key"); !slices.Equal(got, []string{"last", "concurrent", "unanswered"}) {
			t.Errorf("the possible values are %v", got)
		}
	})
}
