package consume

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// shareBatch limits the records that a share group member acquires at a time, because it must print them before their
// acquisition locks expire.
const shareBatch = 500

const shareHelp = "With --share, take records from a share group (a queue) and accept them once they are written to\n" +
	"the output. Without --follow, exit when the group has finished the records that existed at startup.\n" +
	"A new share group starts at its share.auto.offset.reset, by default at the end. The group's\n" +
	"share.isolation.level decides whether it gets aborted records. Unless that is set, or you pass\n" +
	"--isolation read_uncommitted, the command fails at the first record of a transaction.\n\n"

// checkShare rejects the flags that do not apply to a share group.
func (c *Request) checkShare(given func(flag string) bool) error {
	if !given("share") {
		return nil
	}
	if c.share == "" {
		return errors.New("--share is empty")
	}
	if given("isolation") && c.Isolation == cli.ReadCommitted {
		return errors.New("--share cannot choose read_committed: set share.isolation.level with `firn group config`")
	}
	const loses = "the group would lose the records that do not match"
	for _, other := range []struct{ name, why string }{
		{"group", "a group has one type"},
		{"offset", "set the group's position with `firn group seek --share`"},
		{"from-beginning", "set the group's position with `firn group seek --share`"},
		{"partitions", "the group assigns the partitions"},
		{"regex", "share groups subscribe by name"},
		{"print-control-records", "transaction markers are not delivered"},
		{"rack", "only leaders serve share groups"},
		{"from-bucket", "only leaders serve share groups"},
		{"filter-key", loses}, {"filter-value", loses}, {"filter-header", loses}, {"header", loses},
		{"key", loses}, {"since", loses}, {"until", loses}, {"max-lateness", loses}, {"where", loses},
		{"count", "the group would lose the records that are not printed"},
	} {
		if given(other.name) {
			return fmt.Errorf("--share and --%s are mutually exclusive: %s", other.name, other.why)
		}
	}
	return nil
}

// shareMember prints records as a member of a share group.
type shareMember struct {
	*Request
	client   *cli.Session
	render   records.Output
	out      *bufio.Writer
	spans    TopicSpans // the partitions to read, with their end offsets at startup
	left     int64      // number of records still to print before the limit
	failures chan error // holds the first acknowledgement error that accept has not yet reported
	note     func(string)

	isolationChosen bool // see checkIsolation
}

func (c *Request) runAsShareMember(cmd *cobra.Command, brokers *cli.BrokerFlag, output records.Output) (err error) {
	m := &shareMember{
		Request: c, render: output, out: bufio.NewWriterSize(cmd.OutOrStdout(), 1<<16), left: cmp.Or(c.Limit, math.MaxInt64),
		failures: make(chan error, 1), note: func(text string) { fmt.Fprintf(cmd.ErrOrStderr(), "firn: %s\n", text) },
		isolationChosen: c.Isolation == cli.ReadUncommitted,
	}
	if err := m.prepare(cmd.Context(), brokers); err != nil {
		return err
	}
	m.client, err = brokers.Connect(cmd.Context(), kgo.ShareGroup(c.share), kgo.ConsumeTopics(c.Choice.Names...),
		kgo.ShareMaxRecords(int32(min(m.left, shareBatch))), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(FetchMaxWait),
		kgo.ShareAckCallback(m.acknowledged))
	if err != nil {
		return err
	}
	defer m.client.Close() // releases the records that were not printed
	if err = m.consume(); c.Follow && cmd.Context().Err() != nil && errors.Is(err, context.Canceled) {
		return nil // an interrupt ends --follow
	}
	return err
}

// checkGroupType returns an error if the group exists but is not a share group. The client would otherwise try to join
// it forever.
func (m *shareMember) checkGroupType(client *cli.Session) error {
	// A broker that is down must not stop the command, so errors are ignored.
	others, _ := client.Admin.ListGroupsByType(client.Ctx, []string{protocolClassic, protocolConsumer, "streams"})
	if _, found := others[m.share]; found {
		return fmt.Errorf("group %s is not a share group: use --group, or choose another name", m.share)
	}
	return nil
}

// prepare checks that the share group can be used, and records the partitions' end offsets. For each topic that is new
// to the group, it prints a note that the group starts at the end by default.
func (m *shareMember) prepare(ctx context.Context, brokers *cli.BrokerFlag) error {
	client, err := brokers.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := cli.CheckShareGroups(client); err != nil {
		return err
	}
	m.Isolation = cli.ReadUncommitted // the group's own setting decides what is delivered, up to the high watermark
	if m.spans, err = m.Spans(client); err != nil {
		return err
	}
	starts, err := cli.ShareOffsets(client, m.share)
	if err == nil && len(starts) == 0 {
		err = m.checkGroupType(client)
	}
	for _, topic := range m.Choice.Names {
		if err == nil && starts[topic] == nil {
			m.note(fmt.Sprintf("group %s is new to %s and starts at its share.auto.offset.reset, by default at the end; "+
				"`firn group seek` moves it", cli.Printable(m.share), topic))
		}
	}
	return err
}

func (m *shareMember) consume() error {
	for checked := time.Now(); m.left > 0; {
		fetches, err := poll(m.client.Ctx, m.client)
		if err != nil {
			return err
		}
		printed, err := m.print(fetches)
		if err = errors.Join(err, m.accept(printed)); err != nil {
			return err
		}
		if !m.Follow && time.Since(checked) >= idleProbe {
			if done, err := m.groupIsDone(); done || err != nil {
				return err
			}
			checked = time.Now()
		}
	}
	return nil
}

// print prints the fetched records, and returns those that it printed before any error. If the output cannot be
// flushed, it returns no records.
func (m *shareMember) print(fetches kgo.Fetches) (printed []*kgo.Record, err error) {
	var line []byte
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if err == nil && fetched.Err != nil && !isContextError(fetched.Err) {
			err = fmt.Errorf("consume as share group %s: %w", m.share, fetched.Err)
		}
		for i := 0; i < len(fetched.Records) && m.left > 0 && err == nil; i++ {
			var decoded *kgo.Record
			if err = m.checkIsolation(fetched.Records[i]); err != nil {
				return
			}
			if decoded, err = m.query.choose(m.decoder, fetched.Records[i]); err != nil { // there are no filters
				return
			}
			if line, err = m.render(line[:0], &fetched.FetchPartition, decoded); err == nil {
				_, _ = m.out.Write(line) // Flush returns the error
				printed, m.left = append(printed, fetched.Records[i]), m.left-1
			}
		}
	})
	if err := m.out.Flush(); err != nil {
		return nil, fmt.Errorf("write: %w", err)
	}
	return printed, err
}

// accept acknowledges printed records, and waits for the broker's confirmation even after an interrupt.
func (m *shareMember) accept(printed []*kgo.Record) error {
	if len(printed) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.client.Ctx), commitTimeout)
	defer cancel()
	m.client.MarkAcks(kgo.AckAccept, printed...)
	err := m.client.FlushAcks(ctx)
	if err == nil && len(m.failures) > 0 {
		err = <-m.failures
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("failed to accept printed records, which may be delivered again: %w", err)
	if m.left == 0 || m.client.Ctx.Err() != nil {
		return err
	}
	m.note(err.Error()) // not fatal: this can happen after a leader change
	return nil
}

func (m *shareMember) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	if err := results.Error(); err != nil {
		select {
		case m.failures <- err:
		default:
		}
	}
}

// groupIsDone reports whether the group has finished all records that existed at startup.
func (m *shareMember) groupIsDone() (bool, error) {
	starts, err := cli.ShareOffsets(m.client, m.share)
	for topic, partitions := range m.spans {
		for partition, span := range partitions {
			if at, found := starts[topic][partition]; !found || at.StartOffset < span.End && at.Lag != 0 {
				return false, err
			}
		}
	}
	return true, err
}
