//go:build integration

package backup

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const intervalSetting = "firn.backup.interval.ms"

// withDefault runs a scenario whose nodes do not set the interval themselves, and have not started.
func withDefault(t *testing.T, nodes int, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, 1, nodes, []string{fmt.Sprint("default.replication.factor=", nodes)}, func(c *testbed.Cluster) {
		body(c)
	})
}

// expectBackup checks whether a write leads to a restore point, and that the brokers describe the setting accordingly.
func expectBackup(c *testbed.Cluster, want bool) {
	c.Helper()
	for _, config := range testbed.Try(c.Admin().DescribeBrokerConfigs(c.Ctx(), 1)).OrFail(c.T)[0].Configs {
		if config.Key == intervalSetting {
			testbed.ExpectEqual(c.T, "the interval", config.MaybeValue(), map[bool]string{true: "5000", false: "0"}[want])
		}
	}
	before, topic := metric(c, "firn_backup_points_total"), fmt.Sprint("at-", time.Now().UnixMilli())
	create(c, topic, 1)
	write(c, c.Client(), topic, 0, "a")
	c.Sleep(aPoint)
	testbed.ExpectEqual(c.T, "a restore point is written", metric(c, "firn_backup_points_total") > before, want)
}

func TestBackupByDefaultOutlastsARestore(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			withDefault(t, nodes, func(c *testbed.Cluster) {
				c.Begin(c.Voters...)
				expectBackup(c, true)
				loseAllDisks(c)
				report := restore(c, firn.RestoreOptions{})
				expectExact(c, report)
				testbed.ExpectEqual(c.T, "discontinued", report.Backup.Discontinued, false)
				expectBackup(c, true)
			})
		})
	}
}

func TestBackupFromALostSettingsFileComesOnByDefault(t *testing.T) {
	withDefault(t, 1, func(c *testbed.Cluster) {
		c.Settings = append(c.Settings, intervalSetting+"=5000")
		c.Begin(1)
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		loseAllDisks(c)
		testbed.AgeCheckpoints(t, c.Bucket, 10) // such checkpoints do not record the interval
		c.Settings = c.Settings[:len(c.Settings)-1]
		testbed.ExpectEqual(c.T, "discontinued", restore(c, firn.RestoreOptions{}).Backup.Discontinued, false)
		expectBackup(c, true)
	})
}

func TestBackupRunsIfOnlyABrokerSetsIt(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3)
		c.Member(3).Settings = []string{intervalSetting + "=5000"} // the other nodes have 0
		c.Begin(1, 2, 3)
		create(c, "t", 2)
		write(c, c.Client(), "t", 0, "a")
		write(c, c.Client(), "t", 1, "b")
		c.Sleep(aPoint)
		loseAllDisks(c)
		c.Member(1).Settings = nil // a restore needs both roles
		expectExact(c, c.Restore(1, firn.RestoreOptions{}))
	})
}

func TestBackupIsOnIfTheControllersStartLongBeforeTheBrokers(t *testing.T) {
	withDefault(t, 1, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2)
		c.Begin(1)
		c.Sleep(time.Minute)
		c.Begin(2)
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		testbed.ExpectEqual(c.T, "has restore points", len(objects(c, "points")) > 0, true)
		c.ExpectHealth(2)
	})
}

func TestBackupStaysOffInOtherClusters(t *testing.T) {
	for name, begin := range map[string]func(c *testbed.Cluster){
		"without a store": func(c *testbed.Cluster) {
			c.SetStore("", 1)
			c.Begin(1)
		},
		"set to 0": func(c *testbed.Cluster) {
			c.Settings = append(c.Settings, intervalSetting+"=0")
			c.Begin(1)
		},
		"set to 0 later": func(c *testbed.Cluster) {
			c.Begin(1)
			c.Settings = append(c.Settings, intervalSetting+"=0")
			c.Restart(1)
		},
		"set to 0 dynamically": func(c *testbed.Cluster) {
			c.Begin(1)
			c.SetForAll(intervalSetting, "0")
		},
		"set to 0 in a lost file, and restored twice": func(c *testbed.Cluster) {
			c.Member(1).Settings = []string{intervalSetting + "=0"}
			c.Begin(1)
			c.Member(1).Settings = nil
			for range 2 {
				expectBackup(c, false)
				c.Sleep(2 * time.Minute)
				loseAllDisks(c)
				restore(c, firn.RestoreOptions{})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDefault(t, 1, func(c *testbed.Cluster) {
				begin(c)
				expectBackup(c, false)
			})
		})
	}
}

// expectNotice checks that health has the notice backup_off, with these words.
func expectNotice(c *testbed.Cluster, words ...string) {
	c.Helper()
	found := c.Findings(1)
	for _, want := range append(words, "notice backup_off") {
		if !strings.Contains(found, want) {
			c.Errorf("health lacks %q: %s", want, found)
		}
	}
}

func TestBackupIsOnInANewCluster(t *testing.T) {
	for name, begin := range map[string]func(c *testbed.Cluster){
		"after its dynamic settings are replaced": func(c *testbed.Cluster) {
			c.Begin(1)
			c.SetForAll(intervalSetting, "0")
			c.Must(testbed.Try(c.Admin().AlterBrokerConfigsState(c.Ctx(), nil)).OrFail(c.T)[0].Err)
		},
		"after a 0 is removed from its file": func(c *testbed.Cluster) {
			c.Member(1).Settings = []string{intervalSetting + "=0"}
			c.Begin(1)
			c.Member(1).Settings = nil
			c.Restart(1)
		},
		"whose store is away at first": func(c *testbed.Cluster) {
			c.Member(1).Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
			c.Begin(1)
			c.Restart(1)
			onAllNodes(c)
			c.Sleep(time.Minute)
		},
		"whose store locks objects, if a lost file enabled it": func(c *testbed.Cluster) {
			lockBucket(c)
			c.Member(1).Settings = []string{intervalSetting + "=5000"}
			c.Begin(1)
			expectBackup(c, true)
			loseAllDisks(c)
			c.Member(1).Settings = nil
			testbed.ExpectEqual(c.T, "discontinued", restore(c, firn.RestoreOptions{}).Backup.Discontinued, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDefault(t, 1, func(c *testbed.Cluster) {
				begin(c)
				expectBackup(c, true)
			})
		})
	}
}

// lockBucket gives a cluster that has no members yet a bucket with a default retention.
func lockBucket(c *testbed.Cluster) {
	c.Bucket = objectstore.NewVersionedMemory()
	c.Bucket.SetLocked(true)
}

func TestBackupStartsOffInABucketThatLocksObjects(t *testing.T) {
	withDefault(t, 3, func(c *testbed.Cluster) {
		lockBucket(c)
		c.Begin(c.Voters...)
		expectBackup(c, false)
		expectNotice(c, "Object Lock", "`firn broker config -c firn.backup.interval.ms=5s`", "$10 a month")
		c.SetForAll(intervalSetting, "5000")
		expectBackup(c, true)
	})
}

func TestOneNodeWith0DisablesTheDefaultEverywhere(t *testing.T) {
	withDefault(t, 3, func(c *testbed.Cluster) {
		c.Member(3).Settings = []string{intervalSetting + "=0"}
		c.Begin(c.Voters...)
		expectBackup(c, false)
	})
}

//suite:compat
func TestDefaultsLoseAtMostTenSecondsAndNoPartOfATransaction(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, load := range []time.Duration{14900 * time.Millisecond, 17 * time.Second} { // different phases of a round
			t.Run(fmt.Sprint(nodes, " nodes for ", load), func(t *testing.T) {
				withDefault(t, nodes, func(c *testbed.Cluster) { testDefaultLoss(c, load) })
			})
		}
	}
}

func testDefaultLoss(c *testbed.Cluster, load time.Duration) {
	const partitions = 3
	c.Begin(c.Voters...)
	onAllNodes(c, objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(30 * time.Millisecond)})
	testbed.Try(c.Admin().CreateTopic(c.Ctx(), partitions, -1, nil, "t")).OrFail(c.T)
	producers := []*kgo.Client{c.Client(kgo.TransactionalID("even")), c.Client(kgo.TransactionalID("odd"))}
	committedAt := map[string]time.Time{}
	// Each transaction begins before the previous one ends, so that one is open at every instant. Some are aborted.
	for i, until := 0, time.Now().Add(load); time.Now().Before(until); i++ {
		c.Must(producers[i%2].BeginTransaction())
		for partition := range int32(partitions) {
			write(c, producers[i%2], "t", partition, strconv.Itoa(i))
			c.Sleep(70 * time.Millisecond)
		}
		if commits := i%5 != 0; i > 0 {
			c.Must(producers[(i-1)%2].EndTransaction(c.Ctx(), kgo.TransactionEndTry(commits)))
			if commits {
				committedAt[strconv.Itoa(i-1)] = time.Now()
			}
		}
	}
	lostAt := time.Now()
	loseAllDisks(c)
	report := restore(c, firn.RestoreOptions{})
	expectExact(c, report)
	testbed.ExpectEqual(c.T, "discontinued", report.Backup.Discontinued, false)

	restored := committed(c, "t", 0)
	for partition := int32(1); partition < partitions; partition++ {
		testbed.ExpectEqual(c.T, fmt.Sprint("transactions in partition ", partition), committed(c, "t", partition), restored)
	}
	for id := range strings.FieldsSeq(restored) {
		if _, found := committedAt[id]; !found {
			c.Errorf("transaction %s is restored, but was not committed", id)
		}
		delete(committedAt, id)
	}
	for id, at := range committedAt {
		if age := lostAt.Sub(at); age > 10*time.Second || restored == "" {
			c.Errorf("transaction %s is lost, %v after its commit", id, age)
		}
	}
	expectBackup(c, true)
}
