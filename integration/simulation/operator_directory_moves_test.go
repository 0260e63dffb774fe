//go:build integration

package simulation

import (
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// directoryMoves moves replicas between the log directories of their brokers.
func directoryMoves(a *actor) {
	a.work(func(a *actor) {
		for ; a.operating(); time.Sleep(upTo(a.random, 2*time.Second)) {
			if all := a.placements(); len(all) > 0 {
				moveToDirectory(a, oneOf(a.random, all...))
			}
		}
	})
	a.on(settling, (*actor).expectAssignedDirectories)
}

func moveToDirectory(a *actor, p placement) {
	n := a.nodeOf(oneOf(a.random, p.Replicas...))
	directory := oneOf(a.random, a.logDirectories()...)
	absolute, err := filepath.Abs(directory)
	a.must("resolve "+directory, err)
	request := kmsg.NewPtrAlterReplicaLogDirsRequest()
	request.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{
		Dir:    absolute,
		Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: p.name.Topic, Partitions: []int32{p.name.Partition}}},
	}}
	response, err := operateOn[*kmsg.AlterReplicaLogDirsResponse](a, n, request)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}
	a.tracef("moves %v on %v to %s: %v", p.name, n, directory, err)
}
