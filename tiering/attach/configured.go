package attach

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
)

// startTimeout limits Configured.Start, which blocks the node's startup.
const startTimeout = 10 * time.Second

// Configured attaches the object stores listed in the node's firn.attach setting.
type Configured struct {
	logger   *slog.Logger
	client   Client
	interval time.Duration
	warnings limit.Log

	mu      sync.Mutex // guards pending
	pending []Status
}

// NewConfigured returns a Configured that retries at an interval.
func NewConfigured(logger *slog.Logger, controller Controller, interval time.Duration) *Configured {
	return &Configured{
		logger: logger, client: Client{controller}, interval: interval, warnings: limit.Log{Lines: 1, Interval: time.Minute},
	}
}

// Start tries once to attach each URL. It fails for an invalid store. Run retries stores that are unreachable or have
// no checkpoint yet.
func (c *Configured) Start(ctx context.Context, urls []string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var all []Status
	for _, url := range urls {
		// Reject credentials in a URL here, because Configured.Pending would expose them.
		if scheme, rest, _ := strings.Cut(url, ":"); scheme != "file" && hasUserInfo(rest) {
			return errors.New("a URL must not contain credentials: use AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
				"AWS_PROFILE, or the machine's role")
		}
		all = append(all, Status{URL: url})
	}
	return c.try(ctx, all, true)
}

// hasUserInfo reports whether a URL without its scheme has USER:PASSWORD@ in it.
func hasUserInfo(rest string) bool {
	before, _, found := strings.Cut(rest, "@")
	return found && strings.Contains(before, ":")
}

// Run retries until all stores are attached, and returns when ctx ends.
func (c *Configured) Run(ctx context.Context) error {
	for len(c.Pending()) > 0 && retry.Sleep(ctx, c.interval) == nil {
		_ = c.try(ctx, c.Pending(), false) // returns an error only when called by Start
	}
	<-ctx.Done()
	return nil
}

// Pending returns the URL and the error of each store that is not attached yet.
func (c *Configured) Pending() []Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.pending)
}

func (c *Configured) try(ctx context.Context, stores []Status, starting bool) error {
	var pending []Status
	for _, store := range stores {
		switch err := c.client.ensure(ctx, store.URL); {
		case err == nil, errors.Is(ctx.Err(), context.Canceled):
		case starting && errors.Is(err, kafka.InvalidRequest):
			return err
		default:
			pending = append(pending, Status{URL: store.URL, Error: err.Error()})
			if allowed, _ := c.warnings.Allow(); allowed {
				c.logger.Warn("failed to attach an object store of firn.attach, retrying", "err", err)
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending = pending
	return nil
}
