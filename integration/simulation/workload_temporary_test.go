//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const temporaryPrefix = "temporary-"

// temporaryTopics creates topics with new names, fills them and deletes them.
func temporaryTopics(a *actor) {
	churnTopics(a, func(number int) string { return fmt.Sprint(temporaryPrefix, number) })
}

// recreatedTopic does the same with one name. No record of an earlier topic may appear in a later one.
func recreatedTopic(a *actor) {
	churnTopics(a, func(int) string { return temporaryPrefix + "again" })
}

func churnTopics(a *actor, nameOf func(number int) string) {
	a.work(func(a *actor) {
		admin, client := a.admin(), a.rawClient(kgo.DisableIdempotentWrite())
		defer admin.Close()
		defer client.Close()
		for number := 0; !a.over(); number++ {
			name := nameOf(number)
			if t, err := a.tryCreateTopic(admin, name, 1, oneOf[int16](a.random, 2, 3), a.drawSettings(fmt.Sprint(name, number))); err == nil {
				useBriefly(a, client, t.partitions[0])
			}
			ctx, cancel := request()
			_, err := admin.DeleteTopic(ctx, name)
			cancel()
			a.tracef("deleted %s: %v", name, err)
			time.Sleep(upTo(a.random, oneOf(a.random, 10*time.Millisecond, 3*time.Second)))
		}
	})
	a.on(settling, func(a *actor) {
		admin := a.admin()
		defer admin.Close()
		a.within(a.afterCleanup(2*time.Minute), "the deleted topics have left all disks", func() error {
			return errors.Join(deleteTopics(admin, temporaryPrefix), a.findTemporary())
		})
	})
}

func useBriefly(a *actor, client *rawClient, p *partition) {
	for end := time.Now().Add(between(a.random, time.Second, 8*time.Second)); time.Now().Before(end); {
		_ = client.produce(a, p, true) // the ledger judges
		time.Sleep(upTo(a.random, 300*time.Millisecond))
	}
	if all, err := client.scan(a, p, false); err == nil {
		p.judge(a, all)
	}
}

// deleteTopics returns an error until no topic has a prefix.
func deleteTopics(admin *kadm.Client, prefix string) error {
	ctx, cancel := request()
	defer cancel()
	topics, err := admin.ListTopics(ctx)
	for _, name := range topics.Names() {
		if !strings.HasPrefix(name, prefix) {
			continue
		}
		if _, failed := admin.DeleteTopic(ctx, name); !errors.Is(failed, kerr.UnknownTopicOrPartition) {
			err = errors.Join(err, failed, errors.New(name+" was left"))
		}
	}
	return err
}

// findTemporary returns an error if a log directory has a temporary topic. A parked one may wait until the due time.
func (s *simulation) findTemporary() error {
	return s.findLogs(func(name string) bool {
		return strings.HasPrefix(name, temporaryPrefix) && !strings.Contains(name, "-parked")
	})
}

// findLogs returns an error if a log directory has a name that matches.
func (s *simulation) findLogs(matches func(name string) bool) error {
	for _, n := range s.brokers() {
		config, err := n.config()
		if err != nil {
			return err
		}
		disks, _ := n.current()
		for _, directory := range config.LogDirs {
			names, _ := disks.Files.List(directory) // a fault may have removed it
			for _, name := range names {
				if matches(name) && !s.excuse("stray-directory", strings.HasSuffix(name, "-stray")) && !s.mayHoldLostRecords(name) {
					return fmt.Errorf("%v has %s/%s", n, directory, name)
				}
			}
		}
	}
	return nil
}
