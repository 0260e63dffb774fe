package metastore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/peer"
)

const (
	// leaderTimeout is how long a proposal waits for a quorum leader. It allows for several elections of about two seconds
	// each.
	leaderTimeout = 15 * time.Second
	// leaderRetry is the interval between attempts to reach a leader.
	leaderRetry = 50 * time.Millisecond
)

var errTermEnded = errors.New("the controller's term has ended")

// proposal is a command on its way into the log.
type proposal struct {
	data []byte
	term uint64       // the term in which the command must be appended, or 0 for any term
	done chan applied // buffered, so that sending does not block if the caller has left
}

// flight is a proposal that has been submitted to raft, with the future for its result.
type flight struct {
	proposal *proposal
	future   raft.ApplyFuture
}

// Propose appends a command to the log, on whichever node leads the quorum. It returns the result once this node has
// applied the command and notified every watcher, so that its effects are visible. If the state machine rejects the
// command, the error has a Kafka code and may come with a result (see package command).
//
// With a context from command.InTerm, only this node appends the command, and only in that term.
//
// After ErrUnknownOutcome, which is also returned if ctx ends while the command is in flight, the command may or may
// not be applied. After any other error of Propose itself, it is not applied.
func (s *Store) Propose(ctx context.Context, cmd command.Command) (any, error) {
	return s.awaitTold(ctx, cmd, s.commit(ctx, cmd))
}

// awaitTold returns the result of a command once the watchers have been notified of it.
func (s *Store) awaitTold(ctx context.Context, cmd command.Command, outcome applied) (any, error) {
	if outcome.index == 0 || errors.Is(outcome.err, ErrUnknownOutcome) {
		return outcome.result, outcome.err
	}
	stopping := s.stopping
	if s.Latest().Index >= outcome.index {
		stopping = nil // the update is already queued, and is delivered even if the store stops
	}
	if err := s.watchers.await(ctx, stopping, func() bool { return s.Told() >= outcome.index }); err != nil {
		return nil, fmt.Errorf("propose %s: %w: %w", cmd.Type(), ErrUnknownOutcome, err)
	}
	return outcome.result, outcome.err
}

// Propose is like Store.Propose, but does not wait for the watchers. On the leader, Image reflects the command by the
// time Propose returns.
func (v ControllerView) Propose(ctx context.Context, cmd command.Command) (any, error) {
	outcome := v.commit(ctx, cmd)
	return outcome.result, outcome.err
}

// commit proposes a command and waits until the leader has applied it.
func (s *Store) commit(ctx context.Context, cmd command.Command) applied {
	if s.outdated() {
		return applied{err: fmt.Errorf("propose %s: %w", cmd.Type(), errOutdated)}
	}
	return s.commitAtAnyLevel(ctx, cmd)
}

func (s *Store) commitAtAnyLevel(ctx context.Context, cmd command.Command) applied {
	start := time.Now()
	if err := command.CheckLevel(cmd, s.Latest().FeatureLevel(command.Feature)); err != nil {
		return applied{err: err}
	}
	// Check that the command can be decoded. Otherwise it would stop the state machine, now and at every restart.
	data := command.Encode(cmd)
	if _, err := command.Decode(data); err != nil {
		return applied{err: fmt.Errorf("propose %s: %w", cmd.Type(), err)}
	}
	outcome := s.propose(ctx, cmd, data)
	if outcome.proposing {
		return applied{err: fmt.Errorf("propose %s: %w", cmd.Type(), outcome.err)}
	}
	s.metrics.proposed(start)
	return outcome
}

// propose submits a command to the quorum leader, and retries for up to leaderTimeout while there is none. data is the
// encoded command.
func (s *Store) propose(ctx context.Context, cmd command.Command, data []byte) applied {
	if s.options.Cluster == nil {
		return s.append(ctx, cmd)
	}
	if term, bound := command.TermOf(ctx); bound {
		return s.proposeInTerm(ctx, cmd, term)
	}
	return s.untilLed(ctx, func() applied { return s.proposeOnce(ctx, cmd, data) })
}

// proposeInTerm appends a command on this node, and retries for up to leaderTimeout while the node is the leader in
// term. An attempt can fail while the node is still taking over, or during a leadership transfer.
func (s *Store) proposeInTerm(ctx context.Context, cmd command.Command, term uint64) applied {
	outcome := s.untilLed(ctx, func() applied {
		switch {
		case !leadsIn(s.raft.Load(), term):
			return applied{err: errTermEnded, proposing: true}
		case !s.leads.Load():
			return applied{err: ErrNotLeader}
		}
		return s.append(ctx, cmd)
	})
	if errors.Is(outcome.err, errTermEnded) { // ErrNotLeader makes the sender of an RPC retry it at the next controller.
		outcome.err = fmt.Errorf("%w: %w", errTermEnded, ErrNotLeader)
	}
	return outcome
}

func leadsIn(running *raft.Raft, term uint64) bool {
	return running != nil && running.State() == raft.Leader && running.CurrentTerm() == term
}

// untilLed repeats try while it returns ErrNotLeader, for at most leaderTimeout.
func (s *Store) untilLed(ctx context.Context, try func() applied) applied {
	timeout := time.NewTimer(leaderTimeout)
	defer timeout.Stop()
	for {
		changed := s.changed.wait()
		outcome := try()
		if !errors.Is(outcome.err, ErrNotLeader) {
			return outcome
		}
		select {
		case <-changed:
		case <-time.After(leaderRetry):
		case <-timeout.C:
			return outcome
		case <-s.stopping:
			return applied{err: ErrStopped, proposing: true}
		case <-ctx.Done():
			return applied{err: errors.Join(ErrNotLeader, ctx.Err()), proposing: true}
		}
	}
}

func (s *Store) proposeOnce(ctx context.Context, cmd command.Command, data []byte) applied {
	if s.leads.Load() {
		return s.append(ctx, cmd)
	}
	index, outcome := s.callLeader(ctx, callPropose, data)
	if errors.Is(outcome.err, ErrStopped) { // the leader is stopping, and another will be elected
		return applied{err: ErrNotLeader}
	}
	outcome.index = index
	return outcome
}

// callFailure maps a failed call to ErrNotLeader if the request was not sent, and otherwise to ErrUnknownOutcome.
func callFailure(err error) error {
	if errors.Is(err, peer.ErrNotSent) {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
}

// append appends a command if this node is the leader, and waits until it is applied.
func (s *Store) append(ctx context.Context, cmd command.Command) applied {
	var term uint64
	if s.options.Cluster != nil {
		cmd = command.At(cmd, s.ElapsedMs())
		term, _ = command.TermOf(ctx)
	}
	p := &proposal{data: command.Encode(cmd), term: term, done: make(chan applied, 1)}
	select {
	case s.proposals <- p:
	case <-s.stopping:
		return applied{err: ErrStopped, proposing: true}
	case <-ctx.Done():
		// The Kafka code makes another node retry: ctx may be that of a controller that is stopping.
		return applied{err: fmt.Errorf("%w (%w)", kafka.RequestTimedOut, ctx.Err()), proposing: true}
	}
	select {
	case outcome := <-p.done:
		return outcome
	case <-ctx.Done():
		return applied{err: fmt.Errorf("%w (%w)", ErrUnknownOutcome, ctx.Err()), proposing: true}
	}
}

// submit hands proposals to raft, which batches concurrent ones into one log write.
func (s *Store) submit(quorum *raft.Raft, inFlight chan<- flight) {
	defer close(inFlight)
	for {
		select {
		case p := <-s.proposals:
			if p.term != 0 && !leadsIn(quorum, p.term) { // the term may have ended while p was queued
				p.done <- applied{err: ErrNotLeader}
				continue
			}
			inFlight <- flight{proposal: p, future: quorum.ApplyLog(raft.Log{Data: p.data}, 0)}
		case <-s.stopping:
			return
		}
	}
}

// completeProposals waits for each proposal in log order, and delivers its result.
func (s *Store) completeProposals(inFlight <-chan flight) {
	for f := range inFlight {
		f.proposal.done <- s.outcome(f.future)
	}
}

func (s *Store) outcome(future raft.ApplyFuture) applied {
	err := future.Error()
	switch {
	case err == nil:
		outcome := *future.Response().(*applied)
		outcome.index = future.Index()
		return outcome
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return applied{err: ErrNotLeader}
	default:
		// Leadership was lost, or the log write failed. The entry may still be in this node's log or in another voter's.
		return applied{err: fmt.Errorf("%w: %w", ErrUnknownOutcome, err)}
	}
}
