package history

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/tiering/verify"
)

// verifyRPC returns the status of a node's running or last verification of the bucket. If the request is true, the node
// stops the verification first.
const verifyRPC = rpc.Method[bool, view.Verification](rpc.Verification)

// getVerification returns the verification status of the broker given by ?broker=, or by default the cluster's running
// or most recent verification.
func (t *Tier) getVerification(r *http.Request, c *call.Caller) (view.Verification, error) {
	of := kafka.NoBroker
	if text := r.URL.Query().Get("broker"); text != "" {
		id, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return view.Verification{}, call.Reject(http.StatusBadRequest, "broker=%s is not a broker id", text)
		}
		of = kafka.BrokerID(id)
	}
	return t.visibleVerification(r.Context(), c, of)
}

// startVerification starts a verification on this node. It fails if a user-requested verification, as opposed to a
// background scrub, is running on any node.
func (t *Tier) startVerification(r *http.Request, c *call.Caller) (view.Verification, error) {
	err, query := verify.ErrBusy, r.URL.Query()
	request := verify.Request{Topics: query["topic"], Depth: verify.Depth(query.Get("depth"))}
	for _, name := range request.Topics {
		if topic, _ := t.Image().TopicInfo(name); topic.Attached() {
			return view.Verification{}, errAttached(name)
		}
	}
	var avoided *view.AvoidedReads
	if query.Get("avoid_reads") == "true" && t.StorageClass != "" {
		request.Depth, avoided = verify.Listing, t.avoidedReads(c, request.Topics)
	}
	if other, _ := t.verification(r.Context(), kafka.NoBroker); !other.Running || other.Scrub {
		err = t.Verifier.Start(request)
	}
	if err != nil {
		return view.Verification{}, call.Reject(http.StatusConflict, "%w", err)
	}
	shown, err := t.visibleVerification(r.Context(), c, t.Nodes.Self)
	shown.Avoided = avoided
	return shown, err
}

// avoidedReads totals the remote segments that a verification would have to read. It covers the given topics, or all if
// none are given, except those that the caller may not describe.
func (t *Tier) avoidedReads(c *call.Caller, topics []string) *view.AvoidedReads {
	sum := &view.AvoidedReads{StorageClass: t.StorageClass}
	for topic := range t.Image().Topics() {
		if len(topics) > 0 && !slices.Contains(topics, topic.Name) || !c.SeesTopic(topic.Name) || topic.Attached() {
			continue
		}
		for _, partition := range topic.Partitions {
			if tier := partition.Tier; tier != nil {
				sum.Objects, sum.Bytes = sum.Objects+tier.Segments, sum.Bytes+tier.Bytes
			}
		}
	}
	return sum
}

// stopVerification stops the verifications of all nodes.
func (t *Tier) stopVerification(r *http.Request, c *call.Caller) (view.Verification, error) {
	t.Nodes.CallAll(r.Context(), rpc.Verification, verifyRPC.Encode(true))
	return t.getVerification(r, c)
}

// visibleVerification is like Tier.verification, but omits the topics that the caller may not describe.
func (t *Tier) visibleVerification(ctx context.Context, c *call.Caller, of kafka.BrokerID) (view.Verification, error) {
	shown, err := t.verification(ctx, of)
	if err != nil {
		return shown, call.Reject(http.StatusServiceUnavailable, "%w", err)
	}
	shown.Topics = slices.DeleteFunc(slices.Clone(shown.Topics), func(topic string) bool { return !c.SeesTopic(topic) })
	shown.Findings = slices.DeleteFunc(shown.Findings, func(found view.Finding) bool { return !c.SeesTopic(found.Topic) })
	return shown, nil
}

// verification returns the verification status of the given node. For kafka.NoBroker, it asks all nodes and returns the
// running or most recent verification.
func (t *Tier) verification(ctx context.Context, of kafka.BrokerID) (view.Verification, error) {
	if of != kafka.NoBroker {
		shown, err := verifyRPC.Call(ctx, t.Nodes.Brokers, of, false)
		if err != nil {
			return shown, fmt.Errorf("request the verification of broker %d: %w", of, err)
		}
		return shown, nil
	}
	shown, unanswered := t.ownVerification(), []int32{}
	for _, answer := range t.Nodes.CallAll(ctx, rpc.Verification, nil) {
		result := verifyRPC.Decode(answer)
		if told := result.Response; result.Err != nil {
			unanswered = append(unanswered, int32(answer.Broker))
		} else if urgency(&told) > urgency(&shown) || urgency(&told) == urgency(&shown) && told.StartedAt > shown.StartedAt {
			shown = told
		}
	}
	shown.Unanswered = unanswered
	return shown, nil
}

// urgency ranks verifications for display: 1 for a running, user-requested one, and otherwise 0. A running background
// scrub gets no priority, because its status may be left over from a former controller.
func urgency(v *view.Verification) int {
	if v.Running && !v.Scrub {
		return 1
	}
	return 0
}

func (t *Tier) handleVerifyRPC(_ context.Context, stop bool) (view.Verification, error) {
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
	if compared := progress.Metadata; compared != nil && progress.Compared {
		shown.Metadata = &view.MetadataComparison{
			Index: int64(compared.Index), Compared: kafka.BrokerNumbers(compared.Compared),
			Missing: kafka.BrokerNumbers(compared.Missing), Differing: kafka.BrokerNumbers(compared.Differing),
			Kinds: append([]string{}, compared.Kinds...),
		}
	}
	for kind, count := range progress.Found {
		shown.Found[string(kind)] = count
	}
	for _, f := range progress.Findings {
		finding := view.Finding{
			Kind: string(f.Kind), Topic: f.Topic, Partition: f.Partition, BaseOffset: f.BaseOffset, EndOffset: f.EndOffset,
			Key: f.Key, Detail: f.Detail, Resolved: t.Verifier.Resolved(f),
		}
		if !finding.Resolved {
			finding.Advice = adviceOn(&f)
		}
		shown.Findings = append(shown.Findings, finding)
	}
	return shown
}

func adviceOn(f *verify.Finding) string {
	switch {
	case f.Kind == verify.Unknown:
		return "No partition needs an unknown object, and firn never deletes one. Delete it if nothing else needs it."
	case f.Kind == verify.Lost:
		return "Records that were corrupt before their upload cannot be repaired. Produce them again from their source."
	case f.Topic == "": // part of a checkpoint or of the backup
		return ""
	}
	return "The leader uploads what an in-sync replica still has. If an object stays damaged, put it back from a backup " +
		"or an earlier object version, and verify again. To give up its records and all earlier ones, use " +
		"`firn topic trim` and `firn undo drop`."
}
