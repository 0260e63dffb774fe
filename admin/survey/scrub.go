package survey

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// ScrubRPC returns the status of a broker's scrub, which checks its sealed segments for corruption. If the request sets
// Start, it starts a scrub first.
const ScrubRPC = rpc.Method[ScrubRequest, ScrubStatus](rpc.Scrub)

// ScrubRequest is the request of ScrubRPC.
type ScrubRequest struct{ Start bool }

// ScrubStatus is the response of ScrubRPC. See storage.ScrubStatus.
type ScrubStatus struct {
	RequestedAt         int64
	Running             bool
	Bytes, CheckedBytes int64
	Failed              int
	Findings            []ScrubFinding
}

// ScrubFinding is a segment, log or log directory that has not passed the scrub.
type ScrubFinding struct {
	Topic                 string
	Partition             int32
	BaseOffset, EndOffset int64
	Detail                string
}

// ServeScrub registers the handler of ScrubRPC.
func ServeScrub(server rpc.Server, scrubber *storage.Scrubber) {
	ScrubRPC.Serve(server, func(_ context.Context, request ScrubRequest) (ScrubStatus, error) {
		if request.Start {
			scrubber.Request()
		}
		status := scrubber.Status()
		shown := ScrubStatus{
			RequestedAt: status.RequestedAt, Running: status.Running, Bytes: status.Bytes,
			CheckedBytes: status.CheckedBytes, Failed: status.Failed,
		}
		for _, found := range status.Findings {
			detail := found.Err.Error()
			if found.Partition.Topic == "" { // hide the error text, which may name a topic that the caller may not see
				detail = "a log directory has failed"
			}
			shown.Findings = append(shown.Findings, ScrubFinding{
				Topic: found.Partition.Topic, Partition: found.Partition.Partition, BaseOffset: found.BaseOffset,
				EndOffset: found.EndOffset, Detail: detail,
			})
		}
		return shown, nil
	})
}

// damageReason describes why a log is damaged or offline: its corrupt or missing offsets, or else the operating
// system's error.
func damageReason(tp kafka.TopicPartition, log *storage.Log, err error) string {
	if missing, ok := errors.AsType[*storage.MissingError](err); ok {
		return offsetRange(tp, missing.Start, missing.EndOffset) + " are missing"
	}
	if corrupt, ok := errors.AsType[*storage.CorruptError](err); ok && corrupt.EndOffset > corrupt.Start {
		return offsetRange(tp, corrupt.Start, corrupt.EndOffset) + " are unreadable"
	}
	if log == nil || log.Err() != nil {
		return systemReason(err)
	}
	damaged := log.DamagedSegments()
	if len(damaged) == 0 {
		return systemReason(err)
	}
	where := offsetRange(tp, damaged[0].BaseOffset, damaged[len(damaged)-1].EndOffset)
	if len(damaged) > 1 {
		return fmt.Sprintf("%d segments within %s", len(damaged), where)
	}
	return "the segment with " + where
}

func offsetRange(tp kafka.TopicPartition, start, end int64) string {
	return fmt.Sprintf("offsets %d to %d of %s", start, end-1, tp)
}
