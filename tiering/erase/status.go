package erase

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Status is the progress of an erasure.
type Status struct {
	*image.Erasure
	Records, Objects int64 // records removed and objects rewritten so far
	// Read counts the offsets scanned in the current or last pass, out of a total of Offsets.
	Read, Offsets int64
	// Waiting lists what the erasure waits for. Blocked is true if any of these may need an operator's action.
	Waiting []string
	Blocked bool
	Receipt *Receipt // nil until the erasure is done
}

// Describe returns the status of one of an image's erasures.
func Describe(img *image.Image, e *image.Erasure) Status {
	s := Status{Erasure: e}
	for _, p := range e.Partitions {
		s.Records, s.Objects, s.Read, s.Offsets = s.Records+p.Records, s.Objects+p.Objects, s.Read+p.Next, s.Offsets+p.End
	}
	if e.Stage == image.ErasureDone {
		s.Receipt = newReceipt(e)
		return s
	}
	if cause := paused(img, e); cause != "" {
		s.wait(true, cause)
		return s
	}
	s.addNodes(img)
	for _, namesake := range e.Namesakes {
		if deleted, found := img.Deleted(namesake.ID); found {
			s.wait(true, undoable(deleted))
		}
	}
	if table := tableOf(img, e); e.AwaitsTable(table) {
		s.wait(false, "waiting for table "+table)
	}
	return s
}

func (s *Status) wait(blocked bool, cause string) {
	s.Blocked = s.Blocked || blocked
	if cause != "" && !slices.Contains(s.Waiting, cause) {
		s.Waiting = append(s.Waiting, cause)
	}
}

// addNodes adds to s.Waiting the reasons why nodes have not finished the current stage.
func (s *Status) addNodes(img *image.Image) {
	for _, id := range s.Unconfirmed(img) {
		node, cause := s.Node(id), fmt.Sprintf("waiting for broker %d", id)
		_, alive := img.Alive(id)
		if !alive {
			cause += ", which is down: start it, or unregister it if it is gone for good"
		} else if node.Cause != "" {
			cause += ": " + node.Cause
		}
		s.wait(node.Blocked || !alive, cause)
	}
	for _, partition := range s.Unread(img) {
		p, found := img.PartitionByID(kafka.TopicIDPartition{ID: s.TopicID, Partition: partition})
		if !found || p.Leader == kafka.NoBroker {
			s.wait(true, "waiting for partitions without a leader: see `firn cluster health`")
			continue
		}
		s.wait(s.Node(p.Leader).Blocked, s.Node(p.Leader).Cause)
	}
	if !s.Stage.OnLeaders() && !s.Stage.OnBrokers() {
		s.wait(s.Node(img.Controller).Blocked, s.Node(img.Controller).Cause)
	}
}

// paused returns why no node may work on an erasure, or "".
func paused(img *image.Image, e *image.Erasure) string {
	if topic, found := img.TopicInfoByID(e.TopicID); found && img.Forbids(topic, image.RemoveRecords) {
		return fmt.Sprintf("paused by the legal hold on topic %s, which firn.hold=false ends", topic.Name)
	}
	if deleted, found := img.Deleted(e.TopicID); found && e.Stage < image.ErasureFinishing {
		return undoable(deleted)
	}
	return ""
}

func undoable(deleted *image.DeletedTopic) string {
	return fmt.Sprintf("the deleted topic %[1]s can still be brought back: drop it with `firn undo drop %[1]s --id %[2]s`",
		deleted.Topic.Name, deleted.Topic.ID)
}

func tableOf(img *image.Image, e *image.Erasure) string {
	topic, _ := img.TopicInfoByID(e.TopicID)
	return settings.ExportOf(topic.Configs).Table
}

// nameOf returns the current name of the topic, which an undo may have changed.
func nameOf(img *image.Image, e *image.Erasure) string {
	topic, _ := img.TopicInfoByID(e.TopicID)
	return cmp.Or(topic.Name, e.Topic)
}
