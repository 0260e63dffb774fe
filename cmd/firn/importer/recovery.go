package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// maxTransactionTimeout is the default of the brokers' transaction.max.timeout.ms.
	maxTransactionTimeout = 15 * time.Minute
	// timeoutVariants is the number of transaction timeouts, a millisecond apart, from which a run chooses its own.
	timeoutVariants = 5000
	// firstRetryPause is the shortest pause between two attempts of a run.
	firstRetryPause = 100 * time.Millisecond
	// takeoverPause is longer than a starting run waits between aborting a transaction and getting its epoch.
	takeoverPause = 2 * time.Second
)

// outageError is a failure that a failover, a restart of the cluster or a timed-out transaction can explain.
type outageError struct {
	error
	since time.Time // the cluster's last progress before the failure
}

func (e outageError) Unwrap() error { return e.error }

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// isFenced reports whether the coordinator may have dropped the producer's epoch or its transaction.
func isFenced(err error) bool {
	return isAny(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState,
		kerr.InvalidProducerIDMapping)
}

// isUnavailable reports whether a broker could not be reached, or could not serve a request for now.
func isUnavailable(err error) bool {
	if isAny(err, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID) { // kgo has already refreshed its metadata
		return false
	}
	// A failed broker leaves the metadata. kgo does not export its error for a request to such a broker.
	if err != nil && strings.HasSuffix(err.Error(), "unknown broker") {
		return true
	}
	return kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || errors.As(err, new(*net.OpError)) ||
		isAny(err, io.EOF, io.ErrUnexpectedEOF, kgo.ErrRecordRetries, kerr.ConcurrentTransactions,
			kerr.OperationNotAttempted, kerr.TransactionAbortable, kerr.UnknownProducerID)
}

// recovery is what the successive producers of one run share.
type recovery struct {
	// transactionTimeout differs from run to run. The coordinator keeps it until another producer initializes the
	// transactional id, so it shows whose id that is, whatever has happened to the epoch.
	transactionTimeout time.Duration
	held               map[string]identity // the last producer of each transactional id
	throttle           throttle

	retrying   bool   // an attempt has failed
	progressed bool   // the current attempt has ended any earlier outage
	announce   func() // prints the note about the current outage, unless that is done
}

func newRecovery(timeout time.Duration) *recovery {
	variant := 1 + rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0)).Int64N(timeoutVariants)
	usual := min(max(2*timeout, time.Minute), maxTransactionTimeout)
	return &recovery{transactionTimeout: usual - time.Duration(variant)*time.Millisecond, held: map[string]identity{}}
}

// retryOutages repeats attempt after an outageError, until outages have taken --timeout without progress in between.
func (j *job) retryOutages(ctx context.Context, note func(string), attempt func() error) error {
	r, backoff := j.recovery, retry.Backoff{Min: firstRetryPause, Max: longestPause}
	var spent time.Duration
	for r.retrying = false; ; r.retrying, r.progressed = true, false {
		err := attempt()
		outage, ok := errors.AsType[outageError](err)
		if !ok || ctx.Err() != nil {
			return err
		}
		if r.progressed || !r.retrying {
			spent = 0
			backoff.Reset()
			r.announce = func() {
				note(fmt.Sprintf("retrying for up to %v (--timeout) after this error: %v", j.sending.Timeout, outage))
				r.announce = func() {}
			}
		}
		pause := backoff.Next()
		if spent += max(time.Since(outage.since), 0) + pause; spent > j.sending.Timeout {
			return fmt.Errorf("no progress for %v (--timeout): %w", j.sending.Timeout, err)
		}
		if !isFenced(err) { // otherwise a takeover must be ruled out first
			r.announce()
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

func takenOver(name string) error {
	return fmt.Errorf("another producer has taken over the transactional id %s, probably another run of this command",
		name)
}

// checkHeld fails if another run has initialized the transactional id since this run had it as last. It never disturbs
// such a run. InitProducerId with the last epoch would: it aborts the open transaction before it compares the epochs.
func (p *producer) checkHeld(last identity) error {
	const doing = "check the transactional id"
	probe := p.ask(doing, func() error { return p.end(p.client.Ctx, last, kgo.TryAbort) })
	if probe == nil || errors.Is(probe, kerr.InvalidTxnState) { // the epoch is unchanged
		return nil
	}
	if !isFenced(probe) {
		return probe
	}
	var own bool
	err := p.ask(doing, func() (err error) {
		// A run that is starting has aborted the transaction, but shows only once it has its epoch.
		if own, err = p.hasOwnTimeout(); own && retry.Sleep(p.client.Ctx, min(takeoverPause, p.timeout/4)) == nil {
			own, err = p.hasOwnTimeout()
		}
		return err
	})
	switch {
	case err == nil && !own:
		return takenOver(p.name)
	case err == nil, errors.Is(err, kerr.TransactionalIDNotFound): // it has expired
		return nil
	case errors.As(err, new(outageError)), p.client.Ctx.Err() != nil:
		return err
	case errors.Is(probe, kerr.InvalidProducerIDMapping):
		// With a producer id that is not the current one, this succeeds only if the transactional id has expired.
		if p.recovery.held[p.name], err = p.initialize(last); !isFenced(err) {
			return err
		}
		return takenOver(p.name)
	}
	return fmt.Errorf("another producer has taken over the transactional id %s, or its transaction has timed out; "+
		"the cluster does not tell which (%v)", p.name, err)
}

// hasOwnTimeout reports whether the transactional id has this run's transaction timeout.
func (p *producer) hasOwnTimeout() (bool, error) {
	request := kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}
	response, err := request.RequestWith(p.client.Ctx, p.client)
	if err != nil {
		return false, err
	}
	if len(response.TransactionStates) != 1 {
		return false, cli.ErrIncompleteResponse
	}
	state := response.TransactionStates[0]
	if state.State == "PrepareAbort" || state.State == "PrepareEpochFence" {
		return false, kerr.ConcurrentTransactions
	}
	return int64(state.TimeoutMillis) == p.recovery.transactionTimeout.Milliseconds(), kerr.ErrorForCode(state.ErrorCode)
}
