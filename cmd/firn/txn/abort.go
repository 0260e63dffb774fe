package txn

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
)

const (
	// fenceTimeout is how long an abort waits for the transaction's markers to be written.
	fenceTimeout = 20 * time.Second
	// fenceBackoff is the delay between the InitProducerId retries that fence a producer.
	fenceBackoff = 100 * time.Millisecond
)

// abortRequest is the command line of `txn abort`.
type abortRequest struct {
	ids         []string
	partition   string
	startOffset int64

	choice cli.PartitionChoice // parsed from --partition
}

func abortCommand() *cobra.Command {
	var request abortRequest
	cmd := &cobra.Command{
		Use:   "abort [TRANSACTIONAL-ID…]",
		Short: "Abort open transactions",
		Long: "Abort the open transaction of each transactional id. This fences its producer, which cannot write\n" +
			"until it is restarted.\n\n" +
			"A hanging transaction is one that its coordinator no longer knows. It blocks read_committed\n" +
			"consumers forever, and has no transactional id. To abort it, specify the partition and the first\n" +
			"offset of the transaction, which is the partition's last stable offset.",
		Example: "  firn txn abort billing-7\n" +
			"  firn txn abort --partition flights:0 --start-offset 41200",
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.Flags().StringVar(&request.partition, "partition", "", "TOPIC:PARTITION with a hanging transaction")
	cmd.Flags().Int64Var(&request.startOffset, "start-offset", -1, "offset of the first record of the hanging transaction")
	cmd.ValidArgsFunction = completeTransactions(brokers)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*abortOutcomes, error) {
		if err := request.check(args); err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		if request.choice != nil {
			return request.abortHanging(client)
		}
		return abortTransactions(client, request.ids)
	})
}

// check validates the arguments and flags without contacting the cluster.
func (a *abortRequest) check(args []string) (err error) {
	a.ids = args
	switch {
	case len(args) == 0 && a.partition == "":
		return errors.New("missing transaction: specify a transactional id, or --partition and --start-offset")
	case len(args) > 0 && a.partition != "":
		return errors.New("a transactional id and --partition are mutually exclusive")
	case (a.partition == "") != (a.startOffset < 0):
		return errors.New("--partition and --start-offset must be used together")
	case a.partition == "":
		return nil
	}
	if a.choice, err = cli.ParsePartitionChoice([]string{a.partition}); err != nil {
		return err
	}
	for _, partitions := range a.choice {
		if len(partitions) != 1 {
			return fmt.Errorf("--partition %q: specify one partition as TOPIC:PARTITION", a.partition)
		}
	}
	return nil
}

// abortOutcomes is the result of `txn abort`.
type abortOutcomes struct {
	Transactions []abortOutcome `json:"transactions"`
}

type abortOutcome struct {
	Transaction string `json:"transaction"` // the transactional id, or TOPIC:PARTITION@OFFSET of a hanging one
	Status      string `json:"status"`
	Error       string `json:"error,omitempty"`
}

func (o *abortOutcomes) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(o.Transactions))
	for _, t := range o.Transactions {
		rows = append(rows, []string{t.Transaction, cli.StatusText(t.Status, t.Error)})
	}
	return cli.Table(w, []string{"TRANSACTION", "STATUS"}, rows)
}

func abortTransactions(client *cli.Session, ids []string) (*abortOutcomes, error) {
	described, err := cli.RetryCoordinator(client, func() (kadm.DescribedTransactions, error) {
		return client.Admin.DescribeTransactions(client.Ctx, ids...)
	})
	if len(described) == 0 && err != nil {
		return nil, fmt.Errorf("describe transactions: %w", cli.BrokerFailure(err))
	}
	outcomes := &abortOutcomes{Transactions: []abortOutcome{}}
	var failed []error
	for _, id := range ids {
		outcome := abortOutcome{Transaction: id}
		t, ok := described[id]
		err := errors.Join(t.Err, cli.RequireInResponse(ok))
		if err == nil {
			outcome.Status, err = abortTransaction(client, t)
		}
		if err != nil {
			outcome.Status, outcome.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("abort the transaction of %s: %w", id, err))
		}
		outcomes.Transactions = append(outcomes.Transactions, outcome)
	}
	return outcomes, cli.Failures("transaction", len(ids), failed)
}

// abortTransaction fences the producer, which makes the coordinator abort its open transaction. A transaction that is
// being completed is left alone: its outcome is decided.
func abortTransaction(client *cli.Session, t kadm.DescribedTransaction) (status string, err error) {
	if t.State != "Ongoing" {
		return "not open: " + t.State, nil
	}
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = &t.TxnID
	request.TransactionTimeoutMillis = t.TimeoutMillis // keep the producer's timeout
	for deadline := time.Now().Add(fenceTimeout); ; {
		response, err := request.RequestWith(client.Ctx, client)
		if err != nil {
			return "", err
		}
		err = kerr.ErrorForCode(response.ErrorCode)
		// The coordinator returns CONCURRENT_TRANSACTIONS until the markers are written.
		if !errors.Is(err, kerr.ConcurrentTransactions) || time.Now().After(deadline) {
			return "aborted", err
		}
		select {
		case <-time.After(fenceBackoff):
		case <-client.Ctx.Done():
			return "", client.Ctx.Err()
		}
	}
}

// abortHanging writes an abort marker for a hanging transaction, which no coordinator will complete.
func (a *abortRequest) abortHanging(client *cli.Session) (*abortOutcomes, error) {
	var topics kadm.TopicsSet
	for topic, partitions := range a.choice {
		topics.Add(topic, partitions...)
	}
	name := fmt.Sprintf("%s@%d", a.partition, a.startOffset)
	var producers kadm.DescribedProducersTopics
	err := client.Retry(func() (err error) {
		producers, err = client.Admin.DescribeProducers(client.Ctx, topics)
		err = cli.BrokerFailure(err)
		producers.EachPartition(func(p kadm.DescribedProducersPartition) {
			if err == nil && p.Err != nil {
				err = cli.KafkaError(p.Err, p.ErrMessage)
			}
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("describe the producers of %s: %w", a.partition, err)
	}
	var open []string
	for _, partition := range producers.SortedPartitions() {
		for _, producer := range partition.ActiveProducers.Sorted() {
			switch {
			case producer.CurrentTxnStartOffset == a.startOffset:
				return abortedBy(name, writeAbort(client, topics, producer))
			case producer.CurrentTxnStartOffset >= 0:
				open = append(open, cli.Decimal(producer.CurrentTxnStartOffset))
			}
		}
	}
	if len(open) == 0 {
		return nil, fmt.Errorf("no transaction is open in %s", a.partition)
	}
	return nil, fmt.Errorf("no transaction starts at offset %d of %s: the open transactions start at %s", a.startOffset,
		a.partition, strings.Join(open, ", "))
}

// writeAbort writes an abort marker for a producer.
func writeAbort(client *cli.Session, topics kadm.TopicsSet, producer kadm.DescribedProducer) error {
	// The coordinator epoch is -1 if the partition has seen no marker for this producer yet.
	marker := kadm.TxnMarkers{ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		CoordinatorEpoch: max(producer.CoordinatorEpoch, 0), Topics: topics}
	answers, err := client.Admin.WriteTxnMarkers(client.Ctx, marker)
	answers.EachPartition(func(answer kadm.TxnMarkersPartitionResponse) { err = errors.Join(err, answer.Err) })
	if errors.Is(err, kerr.ConcurrentTransactions) {
		return errors.New("it has already ended, and the leader is reading its outcome from tiered storage: " +
			"if it stays open, check the object store and the leader's log")
	}
	return cli.BrokerFailure(err)
}

func abortedBy(name string, err error) (*abortOutcomes, error) {
	outcome := abortOutcome{Transaction: name, Status: "aborted"}
	if err != nil {
		outcome.Status, outcome.Error = "failed", err.Error()
		err = fmt.Errorf("abort the transaction at %s: %w", name, err)
	}
	return &abortOutcomes{Transactions: []abortOutcome{outcome}}, err
}
