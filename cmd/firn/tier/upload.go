package tier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/retry"
)

// uploads is the result of `tier upload`.
type uploads struct {
	Partitions []upload `json:"partitions"`
}

type upload struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Target    int64  `json:"target_offset"` // the log end offset when the command started
	RemoteEnd int64  `json:"remote_end_offset"`
	Done      bool   `json:"done"`
}

func uploadCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upload TOPIC…",
		Short: "Upload the newest records of topics now",
		Long: "Seal the active segments of tiered topics, and wait until the bucket has all records that were\n" +
			"committed when the command started. An open transaction delays the upload of its segment, and so do\n" +
			"remote.copy.lag.ms and remote.copy.lag.bytes. Uploads continue if the command ends early.",
		Example: "  firn tier upload flights",
		Args:    cli.Takes(cobra.MinimumNArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	timeout := cmd.Flags().Duration("timeout", 5*time.Minute, "how long to wait for the uploads; 0 does not wait")
	cmd.ValidArgsFunction = cli.CompleteTopics(cli.AddBrokerFlag(cmd), 0)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, topics []string) (*uploads, error) {
		if *timeout < 0 {
			return nil, cli.UsageError(cmd, errors.New("--timeout must not be negative"))
		}
		u, err := startUploads(cmd.Context(), server, topics)
		if err != nil || *timeout == 0 {
			return u, err
		}
		ctx, cancel := context.WithTimeoutCause(cmd.Context(), *timeout, fmt.Errorf(
			"the upload did not finish within %v: see `firn cluster health` and `firn txn list`", *timeout))
		defer cancel()
		return cli.Follow(ctx, u, func() (*uploads, error) {
			var status view.TierStatus
			err := server.Get(cmd.Context(), view.PathTier, &status)
			u.update(&status)
			return u, err
		}, cmd.ErrOrStderr())
	})
}

// leaderWait is how long `tier upload` waits for all leaders to report their offsets, as after a topic's creation or
// during an election.
const leaderWait = 20 * time.Second

var errNoOffsets = errors.New("not all leaders have reported their offsets: see `firn cluster health`")

func startUploads(ctx context.Context, server *cli.HTTPFlag, topics []string) (u *uploads, err error) {
	err = retry.Do(ctx, retry.Policy{
		Backoff: retry.Backoff{Min: 50 * time.Millisecond, Max: 2 * time.Second}, Limit: retry.SinceStart(leaderWait),
		Retriable: func(err error) bool { return errors.Is(err, errNoOffsets) },
	}, func() (err error) {
		u, err = sealTopics(ctx, server, slices.Compact(slices.Sorted(slices.Values(topics))))
		return err
	})
	return u, err
}

// sealTopics seals the active segments of topics, and returns the log end offsets that the uploads must reach. It reads
// them before sealing, because later records may be in a new active segment.
func sealTopics(ctx context.Context, server *cli.HTTPFlag, topics []string) (*uploads, error) {
	var status view.TierStatus
	if err := server.Get(ctx, view.PathTier, &status); err != nil {
		return nil, err
	}
	u := &uploads{}
	for _, topic := range topics {
		targets, err := uploadTargets(ctx, server, &status, topic)
		if err != nil {
			return nil, fmt.Errorf("upload topic %s: %w", topic, err)
		}
		u.Partitions = append(u.Partitions, targets...)
	}
	for _, topic := range topics {
		err := server.Post(ctx, view.PathHistory+"/"+url.PathEscape(topic)+"/seal", new(view.Done))
		if err == nil && !slices.ContainsFunc(u.Partitions, func(p upload) bool { return p.Topic == topic }) {
			err = errNoOffsets
		}
		if err != nil {
			return nil, fmt.Errorf("upload topic %s: %w", topic, err)
		}
	}
	u.update(&status)
	return u, nil
}

// uploadTargets returns the log end offsets of all partitions of a topic, or nothing if the status lacks the topic.
func uploadTargets(ctx context.Context, server *cli.HTTPFlag, status *view.TierStatus, topic string) ([]upload, error) {
	var targets []upload
	for i := range status.Partitions {
		if p := &status.Partitions[i]; p.Topic == topic {
			if p.HighWatermark < 0 {
				return nil, errNoOffsets
			}
			// Take the log end offset, because a new leader's high watermark may be below committed records.
			targets = append(targets, upload{Topic: topic, Partition: p.Partition, Target: p.LogEnd})
		}
	}
	if len(targets) == 0 {
		return nil, nil
	}
	// The status omits a partition until its leader has set up tiered storage.
	var described view.Topic
	err := server.Get(ctx, view.PathTopics+"/"+url.PathEscape(topic), &described)
	if err == nil && len(targets) < len(described.Partitions) {
		err = errNoOffsets
	}
	return targets, err
}

func (u *uploads) update(status *view.TierStatus) {
	type key struct {
		topic     string
		partition int32
	}
	wanted := map[key]*upload{}
	for i, p := range u.Partitions {
		wanted[key{p.Topic, p.Partition}] = &u.Partitions[i]
	}
	for i := range status.Partitions {
		now := &status.Partitions[i]
		if p := wanted[key{now.Topic, now.Partition}]; p != nil {
			p.RemoteEnd, p.Done = now.End, max(now.End, now.LogStart) >= p.Target
		}
	}
}

func (u *uploads) waiting() (count int) {
	for _, p := range u.Partitions {
		if !p.Done {
			count++
		}
	}
	return count
}

func (u *uploads) Busy() bool { return u.waiting() > 0 }

func (u *uploads) Progress() string {
	return fmt.Sprintf("waiting for %d of %s", u.waiting(), human.Count(len(u.Partitions), "partition"))
}

func (u *uploads) WriteText(w io.Writer) error {
	var rows [][]string
	for _, p := range u.Partitions {
		status := "uploaded"
		if !p.Done {
			status = fmt.Sprintf("uploading up to offset %d", p.Target)
		}
		rows = append(rows, []string{p.Topic, fmt.Sprint(p.Partition), cli.Decimal(p.RemoteEnd), status})
	}
	return cli.Table(w, []string{"TOPIC", "PARTITION", "REMOTE END", "STATUS"}, rows)
}
