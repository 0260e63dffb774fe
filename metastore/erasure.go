package metastore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func (t *transition) applyErasure(cmd command.Command) (any, error) {
	switch cmd := cmd.(type) {
	case command.StartErasure:
		return nil, t.startErasure(cmd)
	case command.ReplaceErased:
		return t.replaceErased(cmd)
	case command.ErasureProgress:
		return nil, t.erasureProgress(cmd)
	case command.ReportErasure:
		return nil, t.reportErasure(cmd)
	case command.AdvanceErasure:
		return nil, t.advanceErasure(cmd)
	default:
		return nil, t.confirmTable(cmd.(command.ConfirmTable))
	}
}

func (t *transition) startErasure(cmd command.StartErasure) error {
	e := &cmd.Erasure
	if _, exists := t.image.Erasure(e.ID); exists {
		return nil
	}
	if cmd.Restored {
		t.restoreErasure(e)
		return nil
	}
	topic, found := t.image.TopicByID(e.TopicID)
	if !found {
		return fmt.Errorf("topic %s: %w", e.TopicID, kafka.UnknownTopicID)
	}
	if err := t.checkOrder(e, topic); err != nil {
		return err
	}
	e.Topic, e.Origins, e.Table = topic.Name, t.withOwnOrigin(topic.Origins), settings.ExportOf(topic.Configs).Table
	t.noteFormerTables(e, e.Table)
	t.note(t.batch.Scan(state.SpaceTier, state.Prefix([]byte{keyDeletedTopic}), func(key, value []byte) error {
		marker, err := parseDeletedTopic(kafka.UUID(key[1:]), value)
		if marker.Name == topic.Name {
			e.Namesakes = append(e.Namesakes, image.Namesake{ID: marker.ID, Origins: t.withOwnOrigin(marker.Origins)})
		}
		return err
	}))
	t.trimErasures()
	t.noteErased(topic.ID)
	t.enterStage(e, image.ErasureRewriting)
	return nil
}

func (t *transition) checkOrder(e *image.Erasure, topic *image.Topic) error {
	if err := t.image.CheckErasable(topic.TopicInfo()); err != nil {
		return err
	}
	sameEpoch := func(a image.ErasedPartition, b *image.Partition) bool { return a.Epoch == b.Epoch }
	if !slices.EqualFunc(e.Partitions, topic.Partitions, sameEpoch) {
		return fmt.Errorf("the leaders of topic %q have changed: %w", topic.Name, kafka.FencedLeaderEpoch)
	}
	if running := slices.DeleteFunc(slices.Clone(t.image.Erasures), isDone); len(running) >= command.MaxRunningErasures {
		return fmt.Errorf("%d erasures are already running: wait for one, and put many keys into one file: %w",
			len(running), kafka.PolicyViolation)
	}
	return nil
}

func isDone(e *image.Erasure) bool { return e.Stage == image.ErasureDone }

func (t *transition) withOwnOrigin(origins []kafka.UUID) []kafka.UUID {
	if slices.Contains(origins, t.image.ClusterID) {
		return origins
	}
	return append(slices.Clone(origins), t.image.ClusterID)
}

// restoreErasure restores an erasure from a checkpoint in the bucket. An erasure that had not reached ErasureFinishing
// starts over, because the restore may have adopted an object that still contains the erased records instead of its
// rewritten version.
func (t *transition) restoreErasure(e *image.Erasure) {
	stage := e.Stage
	if stage < image.ErasureFinishing {
		stage, e.Nodes, e.TableErased = image.ErasureRewriting, nil, false
		e.Origins = t.withOwnOrigin(e.Origins)
	}
	t.trimErasures()
	t.enterStage(e, stage)
}

// SetErasure adds an erasure to the recovered metadata, from a checkpoint that the lost nodes wrote. The erasure starts
// over unless it had reached ErasureFinishing.
func (r *Recovery) SetErasure(e image.Erasure) error {
	return r.change(func(t *transition) error {
		t.restoreErasure(&e)
		return nil
	})
}

// enterStage moves e to the given stage, resets its per-stage progress, and stores it.
func (t *transition) enterStage(e *image.Erasure, stage image.ErasureStage) {
	e.Stage, e.StageIndex, e.StageMs = stage, max(t.index, t.image.Index), t.image.ElapsedMs
	e.Partitions, e.Nodes = slices.Clone(e.Partitions), slices.Clone(e.Nodes)
	for i := range e.Nodes {
		e.Nodes[i].Cause, e.Nodes[i].Blocked = "", false
	}
	for _, broker := range t.image.Brokers {
		noteBroker(e, broker.ID)
	}
	for i := range e.Partitions {
		if stage.OnLeaders() {
			e.Partitions[i].Next = 0
		}
		t.storeErasedPartition(e, int32(i))
		tp := kafka.TopicIDPartition{ID: e.TopicID, Partition: int32(i)}
		if p, found := t.image.PartitionByID(tp); found && p.Tier != nil && stage == image.ErasureDropping {
			// Notify watchers, because this stage changes the result of Image.ErasedBelow.
			t.delta.TierChanged = append(t.delta.TierChanged, tp)
		}
	}
	t.storeErasure(e)
}

// noteBroker records that a broker may have a copy of the records that e erases. It does nothing once e has reached
// ErasureFinishing.
func noteBroker(e *image.Erasure, id kafka.BrokerID) {
	if node := e.Node(id); !node.Broker && e.Stage < image.ErasureFinishing {
		node.Broker = true
		setNode(e, node)
	}
}

// noteUnregistered records a broker that is being unregistered in each erasure that has not reached ErasureFinishing,
// so that the erasure's receipt lists it as a possible holder of the records.
func (t *transition) noteUnregistered(id kafka.BrokerID) {
	for _, before := range t.image.Erasures {
		if e := *before; !isDone(before) {
			noteBroker(&e, id)
			t.storeErasure(&e)
		}
	}
}

func setNode(e *image.Erasure, node image.ErasureNode) {
	e.Nodes = slices.DeleteFunc(slices.Clone(e.Nodes), func(n image.ErasureNode) bool { return n.ID == node.ID })
	e.Nodes = append(e.Nodes, node)
	slices.SortFunc(e.Nodes, func(a, b image.ErasureNode) int { return cmp.Compare(a.ID, b.ID) })
}

// erasureAt returns a shallow copy of an erasure. It fails if the erasure is not at one of the given stages, or is
// paused by a legal hold.
func (t *transition) erasureAt(id kafka.UUID, stages ...image.ErasureStage) (*image.Erasure, error) {
	e, found := t.image.Erasure(id)
	if !found || isDone(e) || !slices.Contains(stages, e.Stage) {
		return nil, fmt.Errorf("erasure %s is not %s: %w", id.Hex(), stages[0], command.ErrTierMoved)
	}
	topic, _ := t.image.TopicInfoByID(e.TopicID)
	if err := t.image.Check(topic, image.RemoveRecords); err != nil {
		return nil, err
	}
	return new(*e), nil
}

func checkCovered(e *image.Erasure, tp kafka.TopicIDPartition) error {
	if tp.ID != e.TopicID || tp.Partition < 0 || int(tp.Partition) >= len(e.Partitions) {
		return fmt.Errorf("erasure %s does not cover partition %s: %w", e.ID.Hex(), tp, kafka.InvalidRequest)
	}
	return nil
}

func (t *transition) replaceErased(cmd command.ReplaceErased) (any, error) {
	e, err := t.erasureAt(cmd.ID, image.ErasureRewriting, image.ErasureVerifying)
	if err == nil {
		err = checkCovered(e, cmd.Replace.Partition)
	}
	if err != nil {
		return image.TierState{}, err
	}
	tier, err := t.replaceRange(cmd.Replace)
	if err == nil {
		t.changeErased(e, cmd.Replace.Partition.Partition, func(p *image.ErasedPartition) {
			p.Records, p.Objects = p.Records+cmd.Records, p.Objects+1
		})
	}
	return tier, err
}

func (t *transition) erasureProgress(cmd command.ErasureProgress) error {
	e, err := t.erasureAt(cmd.ID, cmd.Stage)
	if err != nil {
		return err
	}
	tp := kafka.TopicIDPartition{ID: e.TopicID, Partition: cmd.Partition}
	partition, err := t.leads(tp, cmd.LeaderEpoch)
	if err == nil {
		err = checkCovered(e, tp)
	}
	if err == nil {
		leader := e.Node(partition.Leader)
		leader.Cause, leader.Blocked = "", false
		setNode(e, leader)
		t.changeErased(e, cmd.Partition, func(p *image.ErasedPartition) { p.Next = min(max(p.Next, cmd.Next), p.End) })
	}
	return err
}

func (t *transition) changeErased(e *image.Erasure, partition int32, change func(*image.ErasedPartition)) {
	e.Partitions = slices.Clone(e.Partitions)
	change(&e.Partitions[partition])
	t.storeErasedPartition(e, partition)
	t.storeErasure(e)
}

func (t *transition) reportErasure(cmd command.ReportErasure) error {
	e, err := t.erasureAt(cmd.ID, cmd.Stage)
	if err != nil {
		return err
	}
	node := e.Node(cmd.Node)
	node.Cause, node.Blocked = cmd.Cause, cmd.Blocked
	if cmd.ConfirmedAt != 0 && e.Stage.OnBrokers() {
		node.Broker, node.Confirmed, node.ConfirmedAt = true, e.Stage, cmd.ConfirmedAt
	}
	setNode(e, node)
	t.storeErasure(e)
	return nil
}

func (t *transition) advanceErasure(cmd command.AdvanceErasure) error {
	e, err := t.erasureAt(cmd.ID, cmd.Stage)
	if err != nil {
		return err
	}
	topic, _ := t.image.TopicInfoByID(e.TopicID)
	_, deleted := t.image.Deleted(e.TopicID)
	last := e.Stage == image.ErasureConfirming
	if len(e.Unread(t.image))+len(e.Unconfirmed(t.image)) > 0 || deleted && e.Stage < image.ErasureFinishing ||
		last && e.AwaitsTable(settings.ExportOf(topic.Configs).Table) {
		return fmt.Errorf("erasure %s is still %s: %w", e.ID.Hex(), e.Stage, command.ErrTierMoved)
	}
	t.observe(cmd.ElapsedMs)
	if last {
		e.FinishedAt = cmd.At
		if e.TableErased {
			t.noteFormerTables(e, e.Table)
		} else {
			t.noteFormerTables(e, "")
		}
	}
	addUnreached(e, cmd.Unreached...)
	t.enterStage(e, e.Stage+1)
	return nil
}

func addUnreached(e *image.Erasure, copies ...string) {
	for _, one := range copies {
		if !slices.Contains(e.Unreached, one) {
			e.Unreached = append(slices.Clone(e.Unreached), one)
		}
	}
}

// noteFormerTables lists the recorded tables of an erasure's topic as unreached, except the newest one with the given
// name. It runs at the start, at each confirmation and at the end, because the topic can change its table in between.
func (t *transition) noteFormerTables(e *image.Erasure, table string) {
	if topic, _ := t.image.TopicInfoByID(e.TopicID); t.image.Supports(feature.TableLocations) {
		addUnreached(e, settings.LocationsOf(topic.Configs).Former(table)...)
	}
}

func (t *transition) confirmTable(cmd command.ConfirmTable) error {
	if e, found := t.image.Erasure(cmd.ID); found && e.TableErased && e.Table == cmd.Table {
		return nil
	}
	e, err := t.erasureAt(cmd.ID, image.ErasureCollecting, image.ErasureConfirming)
	if err != nil {
		return err
	}
	if e.Table != "" && e.Table != cmd.Table && !e.TableErased {
		addUnreached(e, "table "+e.Table+", which the cluster no longer maintains")
	}
	e.Table, e.TableErased, e.TableRows = cmd.Table, true, e.TableRows+cmd.Rows
	addUnreached(e, cmd.Unreached...)
	t.noteFormerTables(e, e.Table)
	t.storeErasure(e)
	return nil
}
