package txn

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// Command is `firn txn`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "txn", Short: "List, describe and abort transactions"},
		listCommand(),
		describeCommand(),
		abortCommand(),
	)
}

// transactionStates returns the names of Kafka's transaction states.
func transactionStates() []string {
	return []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead",
		"PrepareEpochFence"}
}

func completeTransactions(brokers *cli.BrokerFlag) cobra.CompletionFunc {
	return cli.CompleteNames(brokers, 0, func(ctx context.Context, admin *kadm.Client) ([]string, error) {
		listed, err := admin.ListTransactions(ctx, nil, nil)
		return listed.TransactionalIDs(), err
	})
}

// transactionList is the result of `txn list`, sorted by transactional id.
type transactionList struct {
	Transactions []listedTransaction `json:"transactions"`
}

type listedTransaction struct {
	TransactionalID string `json:"transactional_id"`
	ProducerID      int64  `json:"producer_id"`
	State           string `json:"state"`
	Coordinator     int32  `json:"coordinator"`
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List transactional ids with the state of their last transaction",
		Args:  cli.Takes(cobra.NoArgs),
	}
	brokers := cli.AddBrokerFlag(cmd)
	states := cmd.Flags().StringSlice("state", nil, "list only ids in one of these states: Ongoing, CompleteCommit, …")
	producers := cmd.Flags().Int64Slice("producer-id", nil, "list only ids with one of these producer ids")
	cli.CompleteFlag(cmd, "state", transactionStates()...)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, _ []string) (*transactionList, error) {
		listed, err := cli.RetryCoordinator(client, func() (kadm.ListedTransactions, error) {
			return client.Admin.ListTransactions(client.Ctx, *producers, *states)
		})
		if err != nil {
			return nil, fmt.Errorf("list transactions: %w", cli.BrokerFailure(err))
		}
		list := &transactionList{Transactions: []listedTransaction{}}
		for _, t := range listed.Sorted() {
			list.Transactions = append(list.Transactions, listedTransaction{TransactionalID: t.TxnID,
				ProducerID: t.ProducerID, State: t.State, Coordinator: t.Coordinator})
		}
		return list, nil
	})
}

func (l *transactionList) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(l.Transactions))
	for _, t := range l.Transactions {
		rows = append(rows, []string{t.TransactionalID, cli.Decimal(t.ProducerID), t.State, strconv.Itoa(int(t.Coordinator))})
	}
	return cli.Table(w, []string{"TRANSACTIONAL ID", "PRODUCER ID", "STATE", "COORDINATOR"}, rows)
}

// transactionDescriptions is the result of `txn describe`.
type transactionDescriptions struct {
	Transactions []transactionDescription `json:"transactions"`

	now time.Time
}

type transactionDescription struct {
	TransactionalID string             `json:"transactional_id"`
	State           string             `json:"state"`
	ProducerID      int64              `json:"producer_id"`
	ProducerEpoch   int16              `json:"producer_epoch"`
	TimeoutMs       int32              `json:"timeout_ms"`
	StartTimestamp  *int64             `json:"start_timestamp"` // Unix milliseconds; null if no transaction is open
	Coordinator     int32              `json:"coordinator"`
	Partitions      map[string][]int32 `json:"partitions"` // the partitions in the open transaction, by topic
}

func describeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe TRANSACTIONAL-ID…",
		Short: "Show the producer and the open transaction of transactional ids",
		Args:  cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.ValidArgsFunction = completeTransactions(brokers)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, ids []string) (*transactionDescriptions, error) {
		found, err := cli.RetryCoordinator(client, func() (kadm.DescribedTransactions, error) {
			return client.Admin.DescribeTransactions(client.Ctx, ids...)
		})
		if len(found) == 0 && err != nil {
			return nil, fmt.Errorf("describe transactions: %w", cli.BrokerFailure(err))
		}
		return describedTransactions(ids, found, time.Now())
	})
}

func describedTransactions(ids []string, found kadm.DescribedTransactions, now time.Time,
) (*transactionDescriptions, error) {
	described := &transactionDescriptions{Transactions: []transactionDescription{}, now: now}
	var failed []error
	for _, id := range ids {
		t, ok := found[id]
		err := t.Err
		if !ok {
			err = cli.ErrIncompleteResponse
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("transactional id %s: %w", id, err))
			continue
		}
		description := transactionDescription{TransactionalID: id, State: t.State, ProducerID: t.ProducerID,
			ProducerEpoch: t.ProducerEpoch, TimeoutMs: t.TimeoutMillis, Coordinator: t.Coordinator,
			Partitions: make(map[string][]int32)}
		if isOpen := t.State == "Ongoing" || strings.HasPrefix(t.State, "Prepare"); isOpen && t.StartTimestamp >= 0 {
			description.StartTimestamp = &t.StartTimestamp
		}
		for _, topic := range t.Topics.Sorted() {
			description.Partitions[topic.Topic] = topic.Partitions
		}
		described.Transactions = append(described.Transactions, description)
	}
	if len(described.Transactions) == 0 {
		return nil, cli.Failures("transactional id", len(ids), failed)
	}
	return described, cli.Failures("transactional id", len(ids), failed)
}

func (d *transactionDescriptions) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(d.Transactions))
	for _, t := range d.Transactions {
		open := "-"
		if t.StartTimestamp != nil {
			open = d.now.Sub(time.UnixMilli(*t.StartTimestamp)).Round(time.Second).String()
		}
		rows = append(rows, []string{t.TransactionalID, t.State, cli.Decimal(t.ProducerID),
			strconv.Itoa(int(t.ProducerEpoch)),
			(time.Duration(t.TimeoutMs) * time.Millisecond).String(), open, strconv.Itoa(int(t.Coordinator)),
			cli.OrDash(cli.AssignmentText(t.Partitions))})
	}
	return cli.Table(w, []string{"TRANSACTIONAL ID", "STATE", "PRODUCER ID", "EPOCH", "TIMEOUT", "OPEN FOR", "COORDINATOR",
		"PARTITIONS"}, rows)
}
