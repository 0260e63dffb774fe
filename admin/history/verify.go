package report

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/tiering/verify"
)

// VerifyRPC returns a node's verification. The request is whether to stop it first.
const VerifyRPC = rpc.Method[bool, view.Verification](rpc.Verification)

// Verify implements admin.Tier.
func (t *Tier) Verify(ctx context.Context, topics []string, depth string) error {
	if other, _ := t.Verification(ctx, kafka.NoBroker); other.Running && !other.Scrub {
		return verify.ErrBusy
	}
	return t.Verifier.Start(verify.Request{Topics: topics, Depth: verify.Depth(depth)})
}

// StopVerifying implements admin.Tier.
func (t *Tier) StopVerifying(ctx context.Context) {
	t.Nodes.callAll(ctx, rpc.Verification, VerifyRPC.Encode(true))
}

// Verification implements admin.Tier.
func (t *Tier) Verification(ctx context.Context, of kafka.BrokerID) (view.Verification, error) {
	if of != kafka.NoBroker {
		shown, err := VerifyRPC.Call(ctx, t.Nodes.Brokers, of, false)
		if err != nil {
			return shown, fmt.Errorf("ask broker %d for its verification: %w", of, err)
		}
		return shown, nil
	}
	shown, unanswered := t.ownVerification(), []int32{}
	for _, answer := range t.Nodes.callAll(ctx, rpc.Verification, nil) {
		result := VerifyRPC.Decode(answer)
		if told := result.Response; result.Err != nil {
			unanswered = append(unanswered, int32(answer.Broker))
		} else if urgency(&told) > urgency(&shown) || urgency(&told) == urgency(&shown) && told.StartedAt > shown.StartedAt {
			shown = told
		}
	}
	shown.Unanswered = unanswered
	return shown, nil
}

// urgency puts a verification that somebody waits for before all others. A scrub that says it runs may have been left
// by a former controller, so it counts by its start.
func urgency(v *view.Verification) int {
	if v.Running && !v.Scrub {
		return 1
	}
	return 0
}

// AnswerVerify answers VerifyRPC.
func (t *Tier) AnswerVerify(_ context.Context, stop bool) (view.Verification, error) {
	if stop {
		t.Verifier.Stop()
	}
	return t.ownVerification(), nil
}

func (t *Tier) ownVerification() view.Verification {
	progress := t.Verifier.Progress()
	shown := view.Verification{
		Broker: int32(t.Nodes.Self), Unanswered: []int32{},
		Topics: progress.Topics, Depth: string(progress.Depth), Scrub: progress.Scrub, Running: progress.Running,
		Partitions: progress.Partitions, Verified: progress.Verified, Objects: progress.Objects, Bytes: progress.Bytes,
		StartedAt: progress.StartedAt, EndedAt: progress.EndedAt, Error: progress.Err,
		Found: map[string]int64{}, Findings: []view.Finding{},
	}
	for kind, count := range progress.Found {
		shown.Found[string(kind)] = count
	}
	for _, f := range progress.Findings {
		shown.Findings = append(shown.Findings, view.Finding{
			Kind: string(f.Kind), Topic: f.Topic, Partition: f.Partition, BaseOffset: f.BaseOffset, EndOffset: f.EndOffset,
			Key: f.Key, Detail: f.Detail,
		})
	}
	return shown
}
