package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

type brokers = []kafka.BrokerID

// well is a cluster of three in which nothing is wrong. Topic orders has three partitions.
func well() *Facts {
	f := &Facts{Now: time.Unix(1e9, 0), Node: 1, Image: image.Empty().WithFeatureLevel(command.Feature, feature.Newest)}
	f.Quorum.Leader = 1
	for id := kafka.BrokerID(1); id <= 3; id++ {
		f.broker(id, func(*image.Broker) {})
		f.Quorum.Nodes = append(f.Quorum.Nodes, image.QuorumNode{ID: id, Votes: true, Wanted: true, HeardMs: 1e12, CaughtUpMs: 1e12})
		f.Reports = append(f.Reports, Report{
			Node: id, Release: "v2", Disks: []Disk{{Path: "/data", Total: 1 << 40, Free: 100 << 30, Reserve: 1 << 30}},
			Certificates: []Certificate{{"SSL", f.Now.Add(90 * day)}},
		})
	}
	f.topic("orders", 3, func(*image.Partition) {})
	return f
}

func (f *Facts) broker(id kafka.BrokerID, change func(*image.Broker)) {
	broker := &image.Broker{ID: id, Features: []image.FeatureRange{{Name: command.Feature, Max: feature.Newest}}}
	change(broker)
	f.Image = f.Image.WithBroker(broker)
}

func (f *Facts) topic(name string, partitions int, change func(*image.Partition), settings ...string) {
	topic := &image.Topic{Name: name, Partitions: image.NewPartitions(partitions), Configs: map[string]string{}}
	copy(topic.ID[:], name)
	for _, setting := range settings {
		topic.Configs[setting] = "*"
	}
	for i, p := range topic.Partitions {
		p.Leader, p.Replicas, p.ISR, p.MinISR = kafka.BrokerID(i%3+1), brokers{1, 2, 3}, brokers{1, 2, 3}, 2
		change(p)
	}
	f.Image = f.Image.WithTopic(topic)
}

// deleted adds a deleted topic whose first two last uploads are done.
func (f *Facts) deleted(ago time.Duration, third bool) {
	topic, _ := f.Image.Topic("orders")
	f.Image = f.Image.WithoutTopic(topic).WithDeleted(&image.DeletedTopic{
		Topic: topic, DeletedAt: f.Now.Add(-ago).UnixMilli(), Uploads: []image.LastUpload{{Done: true}, {Done: true}, {Done: third}},
	})
}

func fence(b *image.Broker)         { b.Fenced = true }
func leaderless(p *image.Partition) { p.Leader = kafka.NoBroker }
func all(string) bool               { return true }
func judged(f *Facts) view.Health   { return Judge(f, Sight{all, all}) }
func trouble(name string) []Trouble {
	return []Trouble{{Name: name, Count: 2, Amount: 30 << 20, For: 12 * time.Minute}}
}
func toFourth(p *image.Partition) {
	p.Replicas, p.Adding, p.Removing = brokers{1, 2, 4, 3}, brokers{4}, brokers{3}
}
func rack(name string) func(*image.Broker) { return func(b *image.Broker) { b.Rack = &name } }

func TestWhatIsSaid(t *testing.T) {
	throttle := func(f *Facts) {
		f.topic("orders", 3, func(*image.Partition) {}, followerReplicas)
		f.Image = f.Image.WithBrokerConfig("2", map[string]string{followerRate: "1"})
	}
	for _, c := range []struct {
		change func(f *Facts)
		found  string // severity and check of each finding
		says   string
	}{
		{func(*Facts) {}, "", "The cluster is healthy (3 of 3 brokers, 1 topic, 3 partitions)."},
		{func(f *Facts) { f.Reports[1].Unkept = trouble("orders") }, "warning records_lost",
			"There is no complete copy on broker 2."},
		{func(f *Facts) { f.Quorum.Leader = kafka.NoBroker }, "critical quorum_without_leader", "Start a majority of the voters 1, 2 and 3,"},
		{func(f *Facts) { f.Quorum.Nodes[2].HeardMs = 0 }, "warning voters_missing",
			"has lost contact with voter 3. The quorum cannot tolerate the loss of another voter. Start it. If that fails, its log says what to do. If a node is permanently lost, run `firn cluster remove-voter 3`."},
		{func(f *Facts) { f.Quorum.Nodes = append(f.Quorum.Nodes, image.QuorumNode{ID: 4, Wanted: true}) }, "warning voters_missing", "can tolerate the loss of 1 more voter"},
		{func(f *Facts) { f.Quorum.Nodes = append(f.Quorum.Nodes, image.QuorumNode{ID: 4}) }, "", ""}, // an observer
		{func(f *Facts) { f.Quorum.Nodes[1].CaughtUpMs -= 11_000 }, "warning voters_behind", "Voter 2 has not caught up"},
		{func(f *Facts) { f.Reports[1].IgnoredSettings = []string{"logs.dir"} }, "notice settings_ignored",
			"1 setting is ignored on node 2: logs.dir."},
		{func(f *Facts) {
			f.Kept = []settings.Kept{{Name: "log.retention.ms", Value: "-1", From: settings.FromRestore, Instead: "5"}}
		}, "notice settings_kept", "log.retention.ms=-1 is kept from before the restore. The brokers' settings would give 5,"},
		{func(f *Facts) { f.broker(4, fence) }, "notice brokers_unused", "`firn broker unregister 4`"},
		{func(f *Facts) {
			f.broker(3, fence)
			f.topic("orders", 3, func(p *image.Partition) { p.ISR = brokers{1, 2} })
		}, "warning brokers_fenced, warning partitions_under_replicated",
			"3 partitions of topic orders are under-replicated, with out-of-sync replicas on broker 3. Start broker 3."},
		{func(f *Facts) { f.Silent = map[kafka.BrokerID]string{2: "refused", 3: "late"} }, "warning brokers_silent",
			"Brokers 2 and 3 are not responding to node 1 (refused), so their disks"},
		{func(f *Facts) { f.topic("a", 1, leaderless) }, "critical partitions_offline", "1 partition of topic a has no leader: clients cannot produce to or consume from it."},
		{func(f *Facts) { f.topic("a", 1, func(p *image.Partition) { p.ISR = brokers{1} }) }, "critical partitions_below_min_isr",
			"`firn topic describe a` shows their lag. If it does not shrink"},
		{func(f *Facts) { f.Reports[1].Unwritable = "no space" }, "critical metadata_unwritable", "Node 2 cannot write the metadata to disk (no space)."},
		{func(f *Facts) { f.Reports[1].Disks[0] = Disk{Path: "/d", Failed: true, Reason: "I/O"} }, "warning directories_failed", "Directory /d on node 2 has failed (I/O)."},
		{func(f *Facts) { f.Reports[0].Disks[0].Free, f.Reports[2].Disks[0].Free = 1<<30+9, 1<<20 }, "critical disks_full",
			"Directory /data on node 3 is full, with 1.0 MiB free: produce requests are rejected. It is one of 2 such directories, on nodes 1 and 3."},
		{func(f *Facts) {
			f.Reports[2].Disks[0].Free, f.Reports[2].Self.Sickness = 1<<20, image.FullDisk
			f.topic("orders", 3, func(p *image.Partition) { p.Leader = 1 })
		}, "warning nodes_disk_full", "It leads no partitions in the meantime."},
		{func(f *Facts) { f.Reports[0].Disks[0].Free = 3 << 29 }, "warning disks_nearly_full", "has 1.5 GiB free; at 1.0 GiB, produce"},
		{func(f *Facts) {
			f.Reports[0].Disks[0].Growth, f.Reports[0].Disks[0].Watched = 30<<30/day.Seconds(), day
		}, "warning disks_filling",
			"will be full in 3 days at the growth rate of the last 24 hours"},
		{func(f *Facts) { f.Reports[0].Disks[0].Growth = 1e-9 }, "", ""},
		{func(f *Facts) { f.Reports[1].Offline = trouble("orders") }, "warning logs_offline", "2 logs of topic orders on broker 2 are offline"},
		{func(f *Facts) { f.Reports[1].SetAside = trouble("orders") }, "warning logs_set_aside", "`firn topic compact orders`"},
		{func(f *Facts) { f.Reports[1].Bucket.Error = "refused" }, "warning bucket_silent", "is not responding to node 2 (refused)"},
		{func(f *Facts) { f.Reports[1].Bucket.Superseded = true }, "critical bucket_taken_over", "Stop this cluster"},
		{func(f *Facts) { f.Reports[1].Bucket.Wrong = true }, "critical bucket_wrong", "`firn.object.store`"},
		{func(f *Facts) { f.Reports[1].Bucket.Ahead = true }, "critical bucket_ahead", "`firn restore`"},
		{func(f *Facts) { f.Reports[1].Bucket.Missing = true }, "notice bucket_missing", "`firn.object.store`"},
		{func(f *Facts) { f.Reports[0].Bucket.CheckpointsLate = 3 * time.Hour }, "warning checkpoints_old", "on node 1 for 3 hours"},
		{func(f *Facts) { f.Reports[0].Outrun = trouble("a") }, "warning offsets_unprotected",
			"2 partitions of topic a have outrun the margin of the last checkpoint for 12 minutes"},
		{func(f *Facts) { f.Reports[0].Uploads, f.Reports[1].Uploads = trouble("a"), trouble("b") }, "warning uploads_behind",
			"Uploads of 4 partitions of topics a and b are 12 minutes behind: 60.0 MiB pending on brokers 1 and 2"},
		{func(f *Facts) {
			f.Reports[0].Verified = Verified{StartedAt: 1, Depth: 2, Bad: trouble("a"), Stray: 1}
			f.Reports[1].Verified = Verified{StartedAt: 2, Depth: 1, Whole: true}
		}, "critical objects_damaged, notice objects_unknown", "2 objects of topic a missing or corrupt"},
		{func(f *Facts) {
			f.Reports[0].Verified = Verified{StartedAt: 1, Depth: 1, Bad: trouble("a"), Stray: 1}
			f.Reports[1].Verified = Verified{StartedAt: 2, Depth: 1, Whole: true}
		}, "", ""},
		{func(f *Facts) {
			for i, left := range []time.Duration{20 * day, 3 * day, -3 * time.Hour} {
				f.Reports[i].Certificates[0].EndsAt = f.Now.Add(left)
			}
		}, "critical certificates_ending, warning certificates_ending, notice certificates_ending", "listener SSL on node 2 expires in 3 days."},
		{func(f *Facts) {
			f.Reports[0].StuckGroups = []Trouble{{Name: "billing", Topic: "orders", Count: 2, Amount: 7, For: time.Hour}}
		},
			"warning groups_stuck", "Group billing has members, but has made no progress in topic orders for 60 minutes, with 7 records of lag."},
		{func(f *Facts) { f.Reports[0].Delivery.Unstored = trouble("jobs") }, "warning share_state_unavailable", "Group jobs has been unable to store progress for 12 minutes"},
		{func(f *Facts) { f.Reports[0].Delivery.LettersUnwritten = trouble("jobs") }, "warning dead_letters_failing", "Group jobs has been unable to write dead letters for 12 minutes."},
		{func(f *Facts) { f.Reports[0].Delivery.LettersDropped = trouble("jobs") }, "warning dead_letters_dropped", "Group jobs has given up on records without writing dead letters."},
		{func(f *Facts) {
			f.Reports[0].OversizedGroups = []Trouble{{Name: "a", Count: 1, Reason: "max.message.bytes", Amount: 3 << 20}}
			f.Reports[1].OversizedGroups = []Trouble{{Name: "b", Count: 1, Reason: "max.message.bytes", Amount: 5 << 20}}
		}, "warning groups_too_large", "`firn topic alter __consumer_offsets -c max.message.bytes=5242880`"},
		{func(f *Facts) { f.Reports[0].StreamsNotReady = trouble("app") }, "warning streams_not_ready",
			"Streams group app has been unable to run tasks for 12 minutes"},
		{func(f *Facts) { f.Reports[0].Rebalancing = trouble("a`;\x1b[2J{b") }, "warning groups_rebalancing",
			"Group \"a'; [2J(b\" has been rebalancing for 12 minutes. `firn group describe GROUP`"},
		{func(f *Facts) { f.broker(4, func(*image.Broker) {}); throttle(f); f.topic("a", 2, toFourth) }, "notice moves", "2 partitions of topic a are being reassigned"},
		{func(f *Facts) { f.broker(4, fence); f.topic("a", 1, toFourth) }, "warning brokers_fenced, warning moves_stuck, notice moves", "Start broker 4. Alternatively, `firn reassign cancel`"},
		{func(f *Facts) { f.Reports[2].StuckMoves = trouble("a") }, "warning moves_stuck", "2 new replicas of topic a on broker 3 have made no progress for 12 minutes."},
		{throttle, "notice throttles_left", "`firn topic alter orders --delete leader.replication.throttled.replicas"},
		{func(f *Facts) {
			f.broker(1, rack("a"))
			f.broker(2, rack("a"))
			f.broker(3, rack("b"))
			f.topic("a", 1, func(p *image.Partition) { p.Replicas, p.ISR = brokers{1, 2}, brokers{1, 2} })
		}, "warning replicas_in_one_rack", "1 partition of topic a has all replicas in one rack"},
		{func(f *Facts) { f.broker(1, rack("a")); f.broker(2, rack("a")); f.broker(3, rack("a")) }, "", ""},
		{func(f *Facts) {
			f.topic("a", 1, func(p *image.Partition) { p.Replicas, p.ISR, p.MinISR = brokers{1}, brokers{1}, 1 })
		},
			"notice single_replicas", "`firn reassign execute a --replicas 3`"},
		{func(f *Facts) { f.broker(4, func(*image.Broker) {}); f.topic("a", 9, func(*image.Partition) {}) }, "notice load_uneven",
			"broker 1 has 12 replicas, and broker 4 has 0 replicas"},
		{func(f *Facts) {
			f.broker(4, func(*image.Broker) {})
			f.topic("a", 9, func(*image.Partition) {})
			f.Cordoned = brokers{4}
		}, "", ""},
		{func(f *Facts) { f.topic("a", 9, func(p *image.Partition) { p.Leader = 2 }) }, "notice load_uneven", "broker 2 leads 10 partitions"},
		{func(f *Facts) { f.deleted(time.Minute, false) }, "", ""},
		{func(f *Facts) { f.deleted(time.Hour, true) }, "", ""},
		{func(f *Facts) { f.deleted(time.Hour, false) }, "warning deleted_topic_on_disk", "`firn undo drop orders`"},
		{func(f *Facts) { f.deleted(time.Minute, false); f.Reports[0].Bucket.Error = "timeout" },
			"warning bucket_silent, warning deleted_topic_on_disk", "1 deleted partition of topic orders"},
		{func(f *Facts) { f.deleted(time.Minute, false); f.Reports[0].Disks[0].Free = 3 << 29 },
			"warning disks_nearly_full, warning deleted_topic_on_disk", "1 deleted partition of topic orders"},
		{func(f *Facts) { f.deleted(time.Minute, false); f.Reports[0].Self.Sickness = image.FullDisk },
			"warning nodes_disk_full, warning deleted_topic_on_disk", "1 deleted partition of topic orders"},
		{func(f *Facts) { f.Reports[2].Bytes = 50 << 30 }, "notice load_uneven", "broker 3 has 50.0 GiB on disk"},
		{func(f *Facts) { f.Reports[2].Release = "v1" }, "notice releases_mixed", "v1 on node 3; v2 on nodes 1 and 2."},
		{func(f *Facts) { f.Image = f.Image.WithFeatureLevel(command.Feature, feature.Lowest) }, "notice feature_level", "--raise 13`"},
	} {
		facts := well()
		c.change(facts)
		health := judged(facts)
		var found []string
		text := health.Summary
		for _, finding := range health.Findings {
			found, text = append(found, finding.Severity+" "+finding.Check), text+"\n"+finding.What+" "+finding.Advice
		}
		status, _, _ := strings.Cut(c.found, " ")
		if status == "" || status == view.Notice {
			status = view.OK
		}
		if strings.Join(found, ", ") != c.found || health.Status != status || !strings.Contains(text, c.says) || strings.ContainsAny(text, "{|}") {
			t.Errorf("want %s, saying %q; it is %s, with %q:\n%s", c.found, c.says, health.Status, found, text)
		}
	}
}

func TestWhatACallerMayNotSeeIsCountedAndNotNamed(t *testing.T) {
	facts := well()
	facts.topic("secret", 2, leaderless)
	hidden := []Trouble{{Name: "secret", Count: 1, Reason: "secret-0/0.log"}}
	facts.Reports[0].SetAside, facts.Reports[0].Offline, facts.Reports[0].Rebalancing = hidden, hidden, hidden
	facts.Reports[0].StuckGroups = []Trouble{{Name: "open", Topic: "secret", Count: 1}}
	sees := func(name string) bool { return name != "secret" }
	health := Judge(facts, Sight{sees, sees})
	if text := fmt.Sprint(health); health.Status != view.Critical || health.Topics != 1 || len(health.Findings) != 5 ||
		strings.Contains(text, "secret") || !strings.Contains(text, "2 partitions of 1 topic that you are not authorized to describe have no leader") {
		t.Error(text)
	}
}

func large(change func(*image.Partition)) *Facts {
	facts := well()
	for i := range 1000 {
		facts.topic(fmt.Sprint("t", i), 100, change)
	}
	return facts
}

func TestManyPartitionsMakeOneFinding(t *testing.T) {
	facts := large(leaderless)
	finding := judged(facts).Findings[0]
	if finding.Count != 100_000 || len(finding.Topics) != maxListed || !slices.Equal(finding.Brokers, []int32{1, 2, 3}) ||
		!strings.HasPrefix(finding.What, "100000 partitions of topics t0, t1, t10 and 997 more have no leader") {
		t.Errorf("%+v", finding)
	}
	if allocations := testing.AllocsPerRun(1, func() { judged(facts) }); allocations > 1000 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkJudge100000Partitions(b *testing.B) {
	facts := large(func(p *image.Partition) { p.ISR = p.ISR[:2] })
	for b.Loop() {
		judged(facts)
	}
}

func TestOnlyWhatADiskLosesForGoodIsGrowth(t *testing.T) {
	for name, c := range map[string]struct {
		hours int
		used  func(minute int) int
		want  float64
	}{
		"steady":                  {12, func(minute int) int { return 600 * minute }, 10},
		"for longer than is kept": {200, func(minute int) int { return 600 * minute }, 10},
		"too short to tell":       {2, func(minute int) int { return 600 * minute }, 0},
		"retention each hour":     {12, func(minute int) int { return 600 * (minute % 60) }, 0},
		"one import":              {12, func(minute int) int { return 1e6 * (minute / 400) }, 0},
		"it is freed":             {12, func(minute int) int { return -600 * minute }, 0},
	} {
		var history History
		for minute := range c.hours * 60 {
			history = history.With(time.Unix(int64(60*minute), 0), 1<<30-int64(c.used(minute)))
		}
		if got, _ := history.Growth(); got < 0.95*c.want || got > 1.05*c.want || len(history) > 500 {
			t.Errorf("%s: %v bytes a second by %d samples, want %v", name, got, len(history), c.want)
		}
	}
}
