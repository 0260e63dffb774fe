//go:build integration

package repair

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/node/restore"
)

func TestAdoptLeavesTheBucketToTheRunningOriginalOfASnapshot(t *testing.T) {
	atSite(t, func(s *site) {
		clone := s.NewHost("clone", s.store)
		clone.Disks = s.Disks.Clone(machine.LoseNothing, rand.New(rand.NewPCG(1, 1)))
		s.upload("t", "c")
		adopt := func(options restore.AdoptOptions) error {
			config, deps := clone.Setup()
			_, err := restore.Adopt(s.Ctx(), config, deps, options)
			return err
		}
		testbed.ExpectWords(s.T, fmt.Sprint(adopt(restore.AdoptOptions{Execute: true})), "is still running")
		s.Must(adopt(restore.AdoptOptions{Force: true}))
		s.Stop()
		s.Must(adopt(restore.AdoptOptions{Execute: true}))
	})
}
