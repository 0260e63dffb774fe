package controller

import (
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// TakeEffect applies change to p in place. The caller must have checked the partition epoch. index is the command's log
// index.
func TakeEffect(p *image.Partition, change *command.PartitionChange, index uint64) {
	p.PartitionEpoch++
	p.Leader, p.Epoch, p.ISR = change.Leader, change.LeaderEpoch, change.ISR
	p.Eligible = change.Eligible
	p.Witnesses, p.Restarted, p.Unheard = change.Witnesses, common(change.Restarted, change.Witnesses), 0
	if len(change.Witnesses) > 0 {
		p.Unheard = index
	}
	if change.MinISR != 0 {
		p.MinISR = change.MinISR
	}
	if len(change.Replicas) > 0 {
		p.Replicas, p.Adding, p.Removing = change.Replicas, change.Adding, change.Removing
	}
	if len(change.Directories) == len(p.Replicas) {
		p.Directories = change.Directories
	}
}
