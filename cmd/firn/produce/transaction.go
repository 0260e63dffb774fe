package produce

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// The outcomes of the command's transaction.
const (
	transactionCommitted = "committed"
	transactionAborted   = "aborted"
	transactionUnknown   = "unknown"
)

// endTxnTimeout is the timeout for a commit or abort. An interrupt does not shorten it, because an open transaction
// blocks read_committed consumers until it times out.
const endTxnTimeout = 30 * time.Second

// transactionFlags are the flags for producing in a transaction.
type transactionFlags struct {
	id      string
	timeout time.Duration

	outcome string
}

func (t *transactionFlags) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&t.id, "transactional-id", "",
		"send all records in one transaction with this id; fences any other producer with the id")
	flags.DurationVar(&t.timeout, "transaction-timeout", time.Minute,
		"time after which the cluster aborts the transaction; at most transaction.max.timeout.ms")
}

// check validates the flags without contacting the cluster.
func (t *transactionFlags) check(sending *SendingFlags, given func(flag string) bool) error {
	switch {
	case t.id == "" && given("transactional-id"):
		return errors.New("--transactional-id is empty")
	case t.id == "" && given("transaction-timeout"):
		return errors.New("--transaction-timeout requires --transactional-id")
	case t.id != "" && !sending.Idempotent:
		return errors.New("--transactional-id requires --acks all and --idempotent")
	case t.timeout < time.Millisecond:
		return errors.New("--transaction-timeout must be positive")
	}
	return nil
}

func (t *transactionFlags) options() []kgo.Opt {
	if t.id == "" {
		return nil
	}
	return []kgo.Opt{kgo.TransactionalID(t.id), kgo.TransactionTimeout(t.timeout)}
}

// run calls send, in a transaction if one was requested. It commits if send succeeds, and aborts otherwise.
func (t *transactionFlags) run(client *cli.Session, send func() error) error {
	if t.id == "" {
		return send()
	}
	if err := client.BeginTransaction(); err != nil {
		return fmt.Errorf("begin a transaction of %s: %w", t.id, err)
	}
	err := send()
	ctx, stop := context.WithTimeout(context.WithoutCancel(client.Ctx), endTxnTimeout)
	defer stop()
	if err != nil {
		return errors.Join(err, t.abort(ctx, client))
	}
	if err = client.EndTransaction(ctx, kgo.TryCommit); err == nil {
		t.outcome = transactionCommitted
		return nil
	}
	t.outcome = transactionUnknown // changed to aborted below if the error shows that nothing was committed
	if errors.Is(err, kerr.OperationNotAttempted) || errors.Is(err, kerr.TransactionAbortable) {
		err = errors.Join(err, t.abort(ctx, client))
	}
	return fmt.Errorf("commit the transaction of %s: %w", t.id, err)
}

// abort drops the buffered records and aborts the transaction.
func (t *transactionFlags) abort(ctx context.Context, client *cli.Session) error {
	t.outcome = transactionAborted
	if err := client.AbortBufferedRecords(ctx); err != nil {
		return t.notAborted(err)
	}
	return t.notAborted(client.EndTransaction(ctx, kgo.TryAbort))
}

// notAborted wraps the error of a failed abort, adding that the cluster aborts the transaction when it times out. It
// returns nil if err is nil.
func (t *transactionFlags) notAborted(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("abort the transaction of %s; the cluster aborts it when it times out: %w", t.id, err)
}
