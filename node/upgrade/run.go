package upgrade

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// pollInterval is how often a waiting node looks at the level and at the other nodes.
	pollInterval = 250 * time.Millisecond
	// reminderInterval is how often a waiting node logs an unchanged reason again.
	reminderInterval = time.Minute
)

// Run returns once the metadata has at least feature.Lowest. If this node leads the quorum, it raises the level as
// soon as no older node has been heard for a session timeout. store must be running.
func Run(ctx context.Context, store *metastore.Store, session time.Duration, logger *slog.Logger) error {
	if store.Image().Supports(feature.Lowest) {
		return nil
	}
	defer store.SetWaits("")
	var logged string
	var loggedAt time.Time
	var polls polls
	for {
		reason, err := "", store.WaitReady(ctx)
		if err == nil && !store.Image().Supports(feature.Lowest) {
			nodes := store.Releases(ctx, session)
			nodes.LedFor = min(nodes.LedFor, polls.note(session))
			reason, err = attempt(ctx, store, nodes, session, logger)
		}
		switch {
		case ctx.Err() != nil: // whichever step noticed it, the result of this poll is incomplete
			return store.NotReady(ctx.Err())
		case errors.Is(err, metastore.ErrNotLeader), errors.Is(err, metastore.ErrUnknownOutcome):
			reason = logged // the next leader continues
		case err != nil:
			return fmt.Errorf("raise the feature level to %d: %w", feature.Lowest, err)
		case reason == "":
			return nil
		case reason != logged || time.Since(loggedAt) >= reminderInterval:
			logger.Warn("waiting for the upgrade of the metadata; this node serves no clients", "reason", reason)
			logged, loggedAt = reason, time.Now()
		}
		store.SetWaits(reason)
		_ = retry.Sleep(ctx, pollInterval) // the next poll reports the end of ctx
	}
}

// polls measures how long the process has run without a pause. While it is paused, every other node seems silent.
type polls struct{ first, last time.Time }

// note records a poll, and returns the time since the last gap between two polls that took a third of a session.
func (p *polls) note(session time.Duration) time.Duration {
	now := time.Now()
	if now.Sub(p.last) > pollInterval+session/3 {
		p.first = now
	}
	p.last = now
	return now.Sub(p.first)
}

// attempt raises the level, or returns why this node must wait.
func attempt(
	ctx context.Context, store *metastore.Store, nodes metastore.Releases, session time.Duration, logger *slog.Logger,
) (string, error) {
	img := store.Image()
	if img.Supports(feature.Lowest) {
		return "", nil
	}
	if reason := obstacle(img, nodes, session); reason != "" {
		if len(nodes.Older) > 0 {
			store.YieldToOlder() // this node does not act as the controller, which the older nodes need
		}
		return reason, nil
	}
	inTerm := command.InTerm(ctx, nodes.Term) // a later leader must listen for older nodes again
	err := Apply(img, logger, func(cmd command.Command) error { return store.Prepare(inTerm, cmd) })
	if err == nil {
		logger.Info("raised the feature level; releases before 0.8 can no longer run this cluster",
			"from", img.FeatureLevel(feature.Name), "to", feature.Lowest)
	}
	return "", err
}
