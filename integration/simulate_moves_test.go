package integration

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
)

// operations is what an operator has done to the cluster.
type operations struct {
	// targets are the replicas that partitions were last told to have, by the names of their folders. Where an answer is
	// missing the request may act at any later time: such a partition is unsure for good.
	targets          map[string][]int32
	unsure           map[string]bool
	moves, cancelled int
	forgotten        map[int]bool // brokers that were unregistered, and may have put folders aside
	upgraded         bool

	betweenDirectories int // moves that brokers have accepted
}

// moveAround moves partitions, calls moves back, and takes all replicas off a broker. The topics of the pair stay where
// their faults look for them, and every partition keeps two replicas.
func (s *simulation) moveAround(random *rand.Rand, brokers int) {
	client := s.client(impatient, kgo.RequestRetries(0))
	defer client.Close()
	for ; !s.over.Load(); time.Sleep(upTo(random, 3*time.Second)) {
		ctx, cancel := patient()
		topics, _ := kadm.NewClient(client).ListTopicsWithInternal(ctx)
		cancel()
		var all []kadm.PartitionDetail
		for _, topic := range topics.Sorted() {
			if topic.Topic != bothTopic && topic.Topic != eitherTopic {
				all = append(all, topic.Partitions.Sorted()...)
			}
		}
		if len(all) == 0 {
			continue
		}
		var ids []int32
		for _, i := range random.Perm(brokers) {
			ids = append(ids, int32(i+1))
		}
		by, p := client.Broker(1+random.IntN(brokers)), all[random.IntN(len(all))]
		if random.IntN(6) == 0 && !slices.Contains(s.pair, int(ids[0])) {
			s.drain(by, all, ids[0], ids[1:])
			continue
		}
		s.moveOne(by, p, ids[:min(brokers, []int{2, 3, 3, 3, 4}[random.IntN(5)])])
		if random.IntN(3) == 0 {
			time.Sleep(upTo(random, 10*time.Millisecond))
			s.moveOne(by, p, nil)
		}
	}
}

// drain gives the replicas of a broker to others, as far as there are any.
func (s *simulation) drain(by kmsg.Requestor, all []kadm.PartitionDetail, drained int32, others []int32) {
	for _, p := range all {
		if !slices.Contains(p.Replicas, drained) {
			continue
		}
		target := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == drained })
		if at := slices.IndexFunc(others, func(id int32) bool { return !slices.Contains(target, id) }); at >= 0 {
			target = append(target, others[at])
		}
		if !s.moveOne(by, p, target) {
			return
		}
	}
}

// moveOne tells whether it was answered.
func (s *simulation) moveOne(by kmsg.Requestor, p kadm.PartitionDetail, target []int32) bool {
	name := fmt.Sprint(p.Topic, "-", p.Partition)
	err := tryMoveReplicas(by, p.Topic, p.Partition, target...)
	s.t.Logf("%v %s moves from %v to %v: %v", time.Now().Format("04:05.000"), name, p.Replicas, target, err)
	switch {
	case err == nil && target == nil:
		s.operations.cancelled++
		delete(s.operations.targets, name)
	case err == nil:
		s.operations.moves++
		s.operations.targets[name] = target
	case errors.Is(err, kerr.NoReassignmentInProgress), errors.Is(err, kerr.InvalidReplicaAssignment):
	default:
		s.operations.unsure[name] = true
		return false
	}
	return true
}

// checkMoves checks that all moves end where they were to, and that each disk comes to have its replicas and no others.
func (s *simulation) checkMoves() {
	s.t.Helper()
	var wrong []string
	defer func() {
		if len(wrong) > 0 {
			s.t.Logf("wrong: %q", wrong)
		}
	}()
	s.within(time.Minute, "all moves have ended", func() bool { wrong = s.underWay(1); return len(wrong) == 0 })
	var topics kadm.TopicDetails
	defer func() {
		topics.EachPartition(func(p kadm.PartitionDetail) {
			// The controller may add replicas to a coordinator's topic that was made while a broker was away.
			name := fmt.Sprint(p.Topic, "-", p.Partition)
			target, moved := s.operations.targets[name]
			if moved && !s.operations.unsure[name] && !slices.Equal(p.Replicas[:min(len(target), len(p.Replicas))], target) {
				s.t.Errorf("%s was moved to %v, and is on %v", name, target, p.Replicas)
			}
		})
	}()
	s.within(time.Minute, "the disks have what is assigned to them", func() bool {
		// The assignments are read each time: the broker that responds may not have applied the last change yet.
		assigned := map[int32][]string{}
		topics = try(s.admin().ListTopicsWithInternal(s.context())).orFail(s.t)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			for _, id := range p.Replicas {
				assigned[id] = append(assigned[id], fmt.Sprint(p.Topic, "-", p.Partition))
			}
		})
		wrong = nil
		for _, id := range s.running() {
			if there, want := s.logFolders(id), slices.Sorted(slices.Values(assigned[int32(id)])); !slices.Equal(there, want) {
				wrong = append(wrong, fmt.Sprintf("%s has %v, want %v", host(id), there, want))
			}
		}
		return len(wrong) == 0
	})
}

// logFolders are the names of the folders in a node's log directories, without what it had a reason to put aside.
func (s *simulation) logFolders(id int) (folders []string) {
	files := s.members[id].disks.Files
	for _, dir := range directoriesOf(s.seed) {
		for _, name := range try(files.List(dir)).orFail(s.t) {
			info, err := files.Stat(path.Join(dir, name))
			excused := strings.HasSuffix(name, "-stray") && (strings.HasPrefix(name, temporary) || s.operations.forgotten[id] ||
				len(s.logIn(id, path.Join(dir, name))) == 0) // a power cut has interrupted its making
			if err == nil && info.IsDir() && !excused {
				folders = append(folders, name)
			}
		}
	}
	return slices.Sorted(slices.Values(folders))
}

// directoriesOf are the log directories of each node in a seed.
func directoriesOf(seed uint64) []string {
	return []string{firstDirectory, secondDirectory}[:1+seed%7%2]
}

// moveBetweenDirectories asks brokers for replicas that they may not have, or have there already.
func (s *simulation) moveBetweenDirectories(random *rand.Rand, brokers int) {
	dirs := directoriesOf(s.seed)
	topics := []string{plainTopic, tieredTopic, compactedTopic, paidTopic, hastyTopic, eitherTopic, "__consumer_offsets"}
	for ; len(dirs) > 1 && !s.over.Load(); time.Sleep(upTo(random, time.Second)) {
		if s.moveTo(1+random.IntN(brokers), dirs[random.IntN(len(dirs))], topics[random.IntN(len(topics))], 0) == nil {
			s.operations.betweenDirectories++
		}
	}
}

// upkeepFaults are what a node goes through in years of use.
func (s *simulation) upkeepFaults(id int, pause func()) []fault {
	whole := func() { // a follower whose syncs take as long as it may lag does not stay in sync
		for _, m := range s.members {
			defer m.slow.Store(m.slow.Swap(0))
		}
		s.copied()
	}
	repaired := func(harm func()) func() {
		return func() {
			whole() // the loss of one copy is made good before the next
			s.crash(loseAllUnsynced, id)
			harm()
			pause()
			s.begin(id)
			whole()
		}
	}
	faults := []fault{
		{"is stopped, unregistered and started", func() {
			s.stop(id)
			client := s.clientOf(s.running()[0], impatient)
			s.operations.forgotten[id] = true
			s.t.Logf("node %d is unregistered: %v", id, unregister(client.SeedBrokers()[0], id))
			client.Close()
			pause()
			s.begin(id)
		}},
		{"loses power, and the logs on its disk are damaged", repaired(func() { s.damage(id) })},
		{"loses a folder of its disk while it runs", func() {
			whole()
			s.loseFolder(id, plainTopic, 0)
			// It is noticed with the next segment or by the regular look, unless the partition is not there.
			for end := time.Now().Add(16 * time.Second); time.Now().Before(end); time.Sleep(simulatedSession / 4) {
				if _, err := s.members[id].disks.Files.Stat(s.folderOf(id, plainTopic, 0)); err == nil {
					break
				}
			}
			whole()
		}},
	}
	if len(directoriesOf(s.seed)) > 1 {
		faults = append(faults, fault{"loses one of its disks", repaired(func() {
			must(s.t, s.members[id].disks.Files.RemoveAll(secondDirectory))
		})})
	}
	if s.operations.upgraded {
		return faults
	}
	return append(faults, fault{"and all others are upgraded", func() { s.upgrade(id) }})
}

// damage spoils the first batch of the newest segment of each log of plainTopic on a node that does not run.
func (s *simulation) damage(id int) {
	files := s.members[id].disks.Files
	for partition := range int32(partitionsEach) {
		folder := s.folderOf(id, plainTopic, partition)
		names, _ := files.List(folder) // the node need not have the partition
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
		if len(names) == 0 {
			continue
		}
		name := path.Join(folder, slices.Max(names))
		const inFirstBatch = 62
		if data := try(vfs.ReadFile(files, name)).orFail(s.t); len(data) > inFirstBatch {
			data[inFirstBatch] ^= 0xff
			must(s.t, vfs.WriteFileAtomic(files, name, data))
		}
	}
}

// upgrade starts each node in turn with a release that knows one more level, and one of them with the old release
// again. The level rises only when all know it.
func (s *simulation) upgrade(back int) {
	s.t.Helper()
	s.operations.upgraded = true
	level := s.level(back) + 1
	restart := func(id int, known int16) {
		s.stop(id)
		s.members[id].features = []command.FeatureRange{{Name: featureName, Max: known}}
		s.begin(id)
	}
	raise := func() error {
		o := s.operator(back)
		defer o.client.Close()
		request := kmsg.NewPtrUpdateFeaturesRequest()
		request.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: featureName, MaxVersionLevel: level, UpgradeType: 1}}
		response, err := ask[*kmsg.UpdateFeaturesResponse](o, request)
		if err != nil {
			return err
		}
		return explained(response.ErrorCode, response.ErrorMessage)
	}
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		restart(id, level)
	}
	restart(back, level-1)
	s.within(time.Minute, "the level is refused while a node does not know it", func() bool {
		return errors.Is(raise(), kerr.InvalidUpdateVersion)
	})
	restart(back, level)
	s.within(time.Minute, "the level is raised", func() bool { return raise() == nil && s.level(back) == level })
}
