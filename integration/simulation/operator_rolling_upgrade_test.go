//go:build integration

package simulation

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/metastore/command"
)

// oldLevel starts the cluster with nodes that know only the lowest feature level. A rolling upgrade raises it.
func oldLevel(a *actor) {
	a.on(configuring, func(a *actor) {
		for _, n := range a.nodes() {
			n.oldRelease.Store(true)
		}
	})
}

// rollingUpgrade restarts each node with the new release, takes one back for a while, and then raises the feature
// level. That must be rejected while one node has the old release.
func rollingUpgrade(e *episode) {
	if !e.maintain() || !slices.ContainsFunc(e.nodes(), func(n *node) bool { return n.oldRelease.Load() }) {
		return
	}
	restart := func(n *node, old bool) {
		e.persist(n.host()+" can be restarted", func() error {
			if !e.claim(n) {
				return errors.New("another fault has it")
			}
			return nil
		})
		e.shutDown(n)
		n.oldRelease.Store(old)
		n.start()
		e.release(n)
		e.awaitReturn(n)
	}
	nodes := e.nodes()
	back := oneOf(e.random, nodes...)
	for _, i := range e.random.Perm(len(nodes)) {
		restart(nodes[i], false)
	}
	restart(back, true)
	e.persist("the level is rejected while a node does not know it", func() error {
		err := raiseLevel(e.actor)
		if err == nil {
			e.failf("the level was raised although %v does not know it", back)
		}
		if errors.Is(err, kerr.InvalidUpdateVersion) {
			return nil
		}
		return err
	})
	restart(back, false)
	e.persist("the level is raised", func() error { return raiseLevel(e.actor) })
	e.reach("the feature level was raised", 1)
}

func raiseLevel(a *actor) error {
	request := kmsg.NewPtrUpdateFeaturesRequest()
	request.TimeoutMillis = a.operatorTimeoutMs()
	request.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: command.Feature, MaxVersionLevel: registration.NewestLevel, UpgradeType: 1},
	}
	response, err := operate[*kmsg.UpdateFeaturesResponse](a, request)
	if err != nil {
		return err
	}
	return responseError(response.ErrorCode, response.ErrorMessage)
}
