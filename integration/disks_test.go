//go:build integration

package integration

import (
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Short names for what the scenarios use of package machine.
type (
	disks = machine.Disks
	loss  = machine.Loss
)

const (
	loseNothing       = machine.LoseNothing
	loseSome          = machine.LoseSome
	loseAllUnsynced   = machine.LoseAllUnsynced
	numberOfLossKinds = int(loseAllUnsynced) + 1

	loseAnything loss = -1 // one of those, by chance
)

func newDisks() *disks { return machine.NewDisks() }

func asOpened(bucket objectstore.Bucket) objectstore.Bucket { return machine.AsOpened(bucket) }
