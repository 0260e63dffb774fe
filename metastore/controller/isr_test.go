package controller

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// isrChange has a leader ask for other in-sync replicas: "wish broker=1", and on each line a topic with its
// members. Behind a "@" stands the epoch under which a member has proved that it is in sync, if that is not the present
// one, and behind a "/" how much newer, or older, the leader's epoch or the partition's is that it knows: "t 1 2@3
// leader/-1 partition/1".
func (p *play) isrChange(broker kafka.BrokerID) {
	var isrChanges []command.ISRChange
	for line := range strings.Lines(p.d.Input) {
		fields := strings.Fields(line)
		isrChange := command.ISRChange{Partition: kafka.TopicIDPartition{ID: kafka.UUID{fields[0][0]}}}
		if partition, found := p.img.PartitionByID(isrChange.Partition); found {
			isrChange.LeaderEpoch, isrChange.PartitionEpoch = partition.Epoch, partition.PartitionEpoch
		}
		for _, field := range fields[1:] {
			what, shift, shifted := strings.Cut(field, "/")
			switch {
			case shifted && what == "leader":
				isrChange.LeaderEpoch += kafka.LeaderEpoch(p.parse(shift))
			case shifted:
				isrChange.PartitionEpoch += int32(p.parse(shift))
			default:
				isrChange.ISR = append(isrChange.ISR, p.member(field))
			}
		}
		if p.d.HasArg("offline") {
			isrChange = command.Resignation(isrChange.Partition, true)
		}
		isrChanges = append(isrChanges, isrChange)
	}
	registered, _ := p.img.Broker(broker)
	decision, err := ChangeISR(p.img, broker, p.number("epoch", registered.Epoch), isrChanges)
	if err != nil {
		p.reject(err)
		return
	}
	for _, tp := range decision.Offline {
		p.offline = OfflineLogs{tp: append(p.offline[tp], broker)}
	}
	p.apply(command.ChangePartitions{Changes: decision.Changes})
	for i, err := range decision.Results(nil) {
		if err != nil {
			fmt.Fprintf(p.out, "wish %d: ", i)
			p.reject(err)
		}
	}
}

func (p *play) member(text string) command.ISRMember {
	id, epoch, given := strings.Cut(text, "@")
	member := command.ISRMember{ID: kafka.BrokerID(p.parse(id))}
	if given {
		member.Epoch = int64(p.parse(epoch))
	} else if broker, known := p.img.Broker(member.ID); known {
		member.Epoch = broker.Epoch
	}
	return member
}
