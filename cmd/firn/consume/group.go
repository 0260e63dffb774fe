package consume

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
)

// The values of --commit.
const (
	commitAfterOutput = "after-output"
	commitNone        = "none"
)

// The values of --group-protocol, which are those of the Java consumer's group.protocol.
const (
	protocolClassic  = "classic"
	protocolConsumer = "consumer" // KIP-848
)

// commitTimeout is the timeout of an offset commit. An interrupt does not shorten it, because the records have
// already been printed.
const commitTimeout = 30 * time.Second

// membershipFlags are the flags for consuming in a group.
type membershipFlags struct {
	group    string
	share    string
	instance string
	protocol string
	commit   string
}

func (m *membershipFlags) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVarP(&m.group, "group", "g", "",
		"consume as a member of this group; -o then applies to partitions without a committed offset")
	flags.StringVar(&m.share, "share", "", "consume as a member of this share group, and accept the printed records")
	flags.StringVar(&m.instance, "instance-id", "",
		"join as a static member with this id, which keeps its partitions during a restart")
	flags.StringVar(&m.protocol, "group-protocol", protocolClassic,
		"group protocol: classic, or consumer (the broker assigns the partitions, KIP-848)")
	cli.CompleteFlag(cmd, "group-protocol", protocolClassic, protocolConsumer)
	flags.StringVar(&m.commit, "commit", commitAfterOutput,
		"when to commit offsets: after-output (once the records are written to the output), or none")
	cli.CompleteFlag(cmd, "commit", commitAfterOutput, commitNone)
}

// checkMembership validates the group flags without contacting the cluster.
func (c *Request) checkMembership(given func(flag string) bool) error {
	switch {
	case c.commit != commitAfterOutput && c.commit != commitNone:
		return fmt.Errorf("unknown --commit %q: use %s or %s", c.commit, commitAfterOutput, commitNone)
	case c.protocol != protocolClassic && c.protocol != protocolConsumer:
		return fmt.Errorf("unknown --group-protocol %q: use %s or %s", c.protocol, protocolClassic, protocolConsumer)
	case c.group == "" && (given("instance-id") || given("commit") || given("group-protocol")):
		return errors.New("--instance-id, --group-protocol and --commit require --group")
	case c.group == "" && given("group"):
		return errors.New("--group is empty")
	case c.group != "" && len(c.Partitions) > 0:
		return errors.New("--partitions and --group are mutually exclusive: the group assigns the partitions")
	case c.group != "" && (given("since") || given("until") || given("max-lateness")):
		return errors.New("--group cannot be combined with --since, --until or --max-lateness, because its committed " +
			"offsets would pass the other records: omit --group, or use -o @TIME")
	case c.group != "" && c.Offsets.Bounded:
		return errors.New("with --group, -o sets only the start and must not have an end")
	}
	return c.checkShare(given)
}

// membership consumes as a group member. The rebalance callbacks queue assignment changes for the poll loop to apply.
type membership struct {
	request   *Request
	client    *cli.Session
	connected chan struct{} // closed once client is set; callbacks can run earlier
	reading   *Reading
	owned     map[kafka.TopicPartition]bool
	note      func(string)

	mu      sync.Mutex // guards the fields below
	changes []assignmentChange
	wake    context.CancelFunc             // cancels the current poll
	ends    map[kafka.TopicPartition]int64 // each partition's end offset when first seen
}

// assignmentChange lists the partitions that were assigned to the group member (given) or revoked from it (taken).
type assignmentChange struct {
	given TopicSpans
	taken map[string][]int32
}

func (c *Request) runAsMember(cmd *cobra.Command, brokers *cli.BrokerFlag, output records.Output) error {
	m := &membership{request: c, reading: NewReading(nil, c.Limit), owned: make(map[kafka.TopicPartition]bool),
		ends: make(map[kafka.TopicPartition]int64), wake: func() {}, connected: make(chan struct{}),
		note: func(text string) { fmt.Fprintf(cmd.ErrOrStderr(), "firn: %s\n", text) }}
	c.configure(m.reading, cmd, output)
	m.reading.printed = make(map[string]map[int32]kgo.EpochOffset)
	err := m.noteEnds(cmd.Context(), brokers)
	if err != nil {
		return err
	}
	if m.client, err = brokers.Connect(cmd.Context(), append(m.options(), m.reading.limitMemory()...)...); err != nil {
		return err
	}
	defer m.client.Close()
	close(m.connected)
	err = m.consume(bufio.NewWriterSize(cmd.OutOrStdout(), 1<<16))
	if c.Follow && cmd.Context().Err() != nil && errors.Is(err, context.Canceled) {
		err = nil // an interrupt is the normal end of --follow
	}
	return err
}

// noteEnds checks that the topics exist, so that the member does not wait forever, and records their end offsets.
func (m *membership) noteEnds(ctx context.Context, brokers *cli.BrokerFlag) error {
	client, err := brokers.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	topics, err := m.request.Choice.find(client)
	if err != nil {
		return err
	}
	bounds, err := m.bounds(client, cli.SortedKeys(topics))
	if err != nil || m.request.Follow {
		return err
	}
	var held records.Held
	for topic, detail := range topics {
		bounds.Held(&held, topic, detail.Partitions.Numbers())
	}
	warn(m.reading.stderr, held.Note())
	return nil
}

func (m *membership) options() []kgo.Opt {
	c := m.request
	options := []kgo.Opt{
		kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(c.Choice.texts()...),
		// The range assignor allows joining groups whose members have no cooperative assignor.
		kgo.Balancers(kgo.CooperativeStickyBalancer(), kgo.RangeBalancer()),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.AdjustFetchOffsetsFn(m.assigned), kgo.OnPartitionsRevoked(m.revoked), kgo.OnPartitionsLost(m.revoked),
		// An out-of-range committed offset is an error, because a reset would silently skip records.
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxWait(FetchMaxWait), kgo.FetchIsolationLevel(c.Isolation.Level()), kgo.Rack(c.rack),
		kgo.KeepControlRecords(), // so that commits advance past control records, even if they are not printed
		kgo.MetadataMaxAge(discoveryInterval),
	}
	if c.protocol == protocolConsumer {
		options = append(options, kgo.ServerSideBalancer())
	}
	if c.regex {
		// Broker-side patterns cannot exclude topics, so the client matches them in both group protocols. Internal
		// topics must be named explicitly.
		options = append(options, kgo.ConsumeRegex(), kgo.ConsumeExcludeTopics("^"+kafka.GroupMetadataTopic+"$",
			"^"+kafka.TransactionStateTopic+"$"))
	}
	if c.instance != "" {
		options = append(options, kgo.InstanceID(c.instance))
	}
	return options
}

// bounds lists the start and end offsets of the topics' partitions. For a partition seen for the first time, it saves
// the end offset in m.ends.
func (m *membership) bounds(client *cli.Session, topics []string) (records.ListedBounds, error) {
	var bounds records.ListedBounds
	var err error
	_ = client.Retry(func() error { // missing offsets matter only if this member is assigned the partition
		bounds, err = records.ListBounds(client.Ctx, client.Client, m.request.Offsets, m.request.Isolation.Level(), topics)
		return errors.Join(err, bounds.Missing())
	})
	if err != nil {
		return bounds, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	bounds.End.Each(func(end kadm.ListedOffset) {
		key := kafka.TopicPartition{Topic: end.Topic, Partition: end.Partition}
		if _, known := m.ends[key]; !known && end.Err == nil {
			m.ends[key] = end.Offset
		}
	})
	return bounds, nil
}

// assigned is kgo's callback for newly assigned partitions. Given their committed offsets (negative if there is none),
// it returns the offsets to start from, and queues the assignment for the poll loop.
func (m *membership) assigned(ctx context.Context, committed map[string]map[int32]kgo.Offset,
) (map[string]map[int32]kgo.Offset, error) {
	select {
	case <-m.connected:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	begins, given, err := m.begin(committed)
	if err != nil {
		m.client.Cancel(fmt.Errorf("group %s: %w", m.request.group, err))
		return nil, err
	}
	m.change(assignmentChange{given: given})
	return begins, nil
}

func (m *membership) begin(committed map[string]map[int32]kgo.Offset,
) (begins map[string]map[int32]kgo.Offset, given TopicSpans, err error) {
	given = make(TopicSpans)
	if len(committed) == 0 {
		return committed, given, nil
	}
	bounds, err := m.bounds(m.client, cli.SortedKeys(committed))
	if err != nil {
		return nil, nil, err
	}
	for topic, partitions := range committed {
		var uncommitted []int32
		for partition, offset := range partitions {
			if offset.EpochOffset().Offset < 0 {
				uncommitted = append(uncommitted, partition)
			} else if _, err := bounds.Of(m.client.Ctx, topic, partition); err != nil {
				// The partition's offsets could not be listed.
				return nil, nil, err
			}
		}
		err := m.client.Retry(func() (err error) {
			given[topic], err = m.request.resolve(m.client, bounds, topic, uncommitted)
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		for partition, offset := range partitions {
			resolved := given[topic][partition]
			if at := offset.EpochOffset().Offset; at >= 0 {
				resolved.Start = at
			} else {
				partitions[partition] = kgo.NewOffset().At(resolved.Start)
			}
			resolved.End = m.endOf(topic, partition)
			given[topic][partition] = resolved
		}
	}
	return committed, given, nil
}

func (m *membership) endOf(topic string, partition int32) int64 {
	if m.request.Follow {
		return math.MaxInt64
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ends[kafka.TopicPartition{Topic: topic, Partition: partition}]
}

// revoked is kgo's callback for revoked or lost partitions. It need not commit, because the poll loop blocks rebalances
// until commitPrinted has returned.
func (m *membership) revoked(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	m.change(assignmentChange{taken: partitions})
}

func (m *membership) change(change assignmentChange) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changes = append(m.changes, change)
	m.wake()
}

// poll waits for records. It returns early on an assignment change, after which the member may have nothing left to
// read.
func (m *membership) poll() (kgo.Fetches, error) {
	ctx, stop := context.WithCancel(m.client.Ctx)
	defer stop()
	m.mu.Lock()
	m.wake = stop
	changed := len(m.changes) > 0
	m.mu.Unlock()
	if changed {
		stop()
	}
	return poll(ctx, m.client)
}

// settle applies the queued assignment changes.
func (m *membership) settle() {
	m.mu.Lock()
	changes := m.changes
	m.changes = nil
	m.mu.Unlock()
	for _, change := range changes {
		for topic, partitions := range change.taken {
			for _, partition := range partitions {
				delete(m.owned, kafka.TopicPartition{Topic: topic, Partition: partition})
				m.reading.forget(topic, partition)
			}
		}
		m.client.ResumeFetchPartitions(change.taken) // undo any pause, in case the partitions are assigned again
		for _, topic := range cli.SortedKeys(change.given) {
			for partition, given := range change.given[topic] {
				m.owned[kafka.TopicPartition{Topic: topic, Partition: partition}] = true
				if given.Note != "" {
					m.note(fmt.Sprintf("%s partition %d: %s", topic, partition, given.Note))
				}
				if given.Start < given.End {
					m.reading.add(topic, partition, given)
				}
			}
		}
	}
}

// finished reports whether the record limit is reached, or all assigned partitions are read to their ends. A member
// without partitions keeps waiting, because it may be assigned some later.
func (m *membership) finished() bool {
	return m.reading.limit == 0 || len(m.owned) > 0 && m.reading.Finished()
}

// consume prints and commits records until it is finished. Rebalances are blocked between a poll that returns records
// and their commit.
func (m *membership) consume(out *bufio.Writer) error {
	for !m.finished() {
		fetches, err := m.poll()
		if err != nil {
			return err
		}
		if fetches, err = m.dropTransientErrors(fetches); err != nil {
			return err
		}
		m.settle()
		idle, err := m.reading.print(fetches, out)
		if err != nil {
			return m.explain(err)
		}
		if err := m.commitPrinted(); err != nil {
			return err
		}
		m.reading.pauseFinished(m.client, fetches)
		if idle {
			m.reading.probe(m.client)
		}
		m.client.AllowRebalance()
		m.reading.noteHeld(m.client)
	}
	return nil
}

// dropTransientErrors removes transient group session errors from fetches, and returns an error for a fatal one.
func (m *membership) dropTransientErrors(fetches kgo.Fetches) (kgo.Fetches, error) {
	var kept kgo.Fetches
	for _, fetch := range fetches {
		var failed *kgo.ErrGroupSession
		isSession := false
		for _, topic := range fetch.Topics {
			for _, partition := range topic.Partitions {
				isSession = isSession || errors.As(partition.Err, &failed)
			}
		}
		if !isSession {
			kept = append(kept, fetch)
			continue
		}
		for _, fatal := range []error{kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.FencedInstanceID,
			kerr.InvalidGroupID, kerr.InconsistentGroupProtocol, kerr.GroupMaxSizeReached, kerr.InvalidSessionTimeout,
			kerr.UnreleasedInstanceID, kerr.UnsupportedVersion} {
			if errors.Is(failed, fatal) {
				return nil, fmt.Errorf("group %s: %w", m.request.group, failed.Err)
			}
		}
	}
	return kept, nil
}

// explain adds advice to the error for an out-of-range committed offset.
func (m *membership) explain(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return fmt.Errorf("%w; the records at the committed offset of group %s no longer exist: reset it with `firn "+
			"group seek`", err,
			m.request.group)
	}
	return err
}

// commitPrinted commits the offsets of the records printed since the last call, unless --commit is none.
func (m *membership) commitPrinted() error {
	offsets := m.reading.printed
	m.reading.printed = make(map[string]map[int32]kgo.EpochOffset)
	if m.request.commit == commitNone || len(offsets) == 0 || m.reading.query.evaluator.MayBeMisspelled() {
		return nil
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(m.client.Ctx), commitTimeout)
	defer stop()
	var failure error
	m.client.CommitOffsetsSync(ctx, offsets,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
			failure = errors.Join(err, commitError(response))
		})
	if failure != nil {
		return fmt.Errorf("group %s: the commit failed, so the next member prints the last records again: %w",
			m.request.group, failure)
	}
	return nil
}

// commitError returns the first error in an OffsetCommit response.
func commitError(response *kmsg.OffsetCommitResponse) error {
	if response == nil {
		return nil
	}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return fmt.Errorf("%s partition %d: %w", topic.Topic, partition.Partition, err)
			}
		}
	}
	return nil
}
