//go:build integration

package simulation

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/image"
)

// voterChange takes a voter's vote away and gives it back, or lets a new controller vote for a while, or both.
func voterChange(e *episode) {
	if !e.maintain() {
		return
	}
	if e.random.IntN(2) == 0 && len(e.nodes()) < maxNodes {
		guest := e.join(false, true)
		e.awaitReturn(guest)
		e.addVoter(guest)
		defer e.removeVoter(guest)
		e.pause()
		if e.random.IntN(2) == 0 {
			return
		}
	} else if len(e.voters()) < 2 {
		return
	}
	n := e.target(e.voters())
	e.removeVoter(n)
	e.pause()
	e.addVoter(n)
}

func (e *episode) addVoter(n *node) {
	request := kmsg.NewPtrAddRaftVoterRequest()
	request.VoterID, request.TimeoutMillis, request.AckWhenCommitted = int32(n.id), e.operatorTimeoutMs(), false
	request.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: n.host(), Port: 9093}}
	pending := false
	e.persist(n.host()+" becomes a voter", func() error {
		response, err := operate[*kmsg.AddRaftVoterResponse](e.actor, request)
		if err == nil && response.ErrorCode != kerr.DuplicateVoter.Code {
			err = responseError(response.ErrorCode, response.ErrorMessage)
		}
		pending = pending || err != nil
		return err
	})
	e.awaitNewVote(n, [16]byte{})
	if pending {
		e.awaitLateRequests()
	}
	e.tracef("%v votes", n)
	e.reach("a voter was added", 1)
}

func (e *episode) removeVoter(n *node) {
	pending := false
	e.persist(n.host()+" loses its vote", func() error {
		votes, err := e.votes()
		directory, found := votes[int32(n.id)]
		if err != nil || !found && !slices.ContainsFunc(e.newestImage().Voters, func(voter image.Voter) bool {
			return voter.ID == n.brokerID()
		}) {
			return err
		}
		request := kmsg.NewPtrRemoveRaftVoterRequest()
		request.VoterID, request.VoterDirectoryID = int32(n.id), directory
		response, err := operate[*kmsg.RemoveRaftVoterResponse](e.actor, request)
		if err == nil {
			err = responseError(response.ErrorCode, response.ErrorMessage)
		}
		pending = pending || err != nil && !errors.Is(err, kerr.VoterNotFound)
		return cmp.Or(err, errors.New("it still votes"))
	})
	e.tracef("%v does not vote", n)
	if pending {
		e.awaitLateRequests()
	}
}

// awaitLateRequests waits until no request that has timed out can still take effect, and undo the operator's next step.
// Such a request may be waiting in the network, in a paused broker or for a controller.
func (e *episode) awaitLateRequests() {
	e.persist("the cluster is calm", func() error {
		if since, calm := e.calmSince(); !calm || time.Since(since) < 5*e.session {
			return errors.New("it is not")
		}
		return nil
	})
}
