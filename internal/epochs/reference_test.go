package epochs

import (
	"math"
	"slices"
	"sort"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// The reference functions are the separate implementations that each user of this package had. Older nodes and stored
// positions depend on their results. The tests compare them on all inputs up to these limits.
const (
	maxEpoch  = 3
	maxOffset = 3
)

// histories returns a history with all its continuations, including those with empty epochs.
func histories(h History) []History {
	all, from := []History{h}, int64(0)
	if len(h) > 0 {
		from = h[len(h)-1].StartOffset
	}
	for epoch := referenceLatest(h) + 1; epoch <= maxEpoch; epoch++ {
		for offset := from; offset <= maxOffset; offset++ {
			all = append(all, histories(append(slices.Clone(h), Start{epoch, offset}))...)
		}
	}
	return all
}

// eachPosition includes negative values, and values beyond every history.
func eachPosition(visit func(kafka.LeaderEpoch, int64)) {
	for epoch := kafka.LeaderEpoch(-2); epoch <= maxEpoch+1; epoch++ {
		for offset := int64(-1); offset <= maxOffset+1; offset++ {
			visit(epoch, offset)
		}
	}
}

func referenceLatest(h History) kafka.LeaderEpoch {
	if len(h) == 0 {
		return kafka.NoLeaderEpoch
	}
	return h[len(h)-1].Epoch
}

func referenceAt(h History, offset int64) kafka.LeaderEpoch {
	n := sort.Search(len(h), func(i int) bool { return h[i].StartOffset > offset })
	if n == 0 {
		return kafka.NoLeaderEpoch
	}
	return h[n-1].Epoch
}

func referenceEnd(h History, epoch kafka.LeaderEpoch, end int64) End {
	if epoch == kafka.NoLeaderEpoch || len(h) == 0 {
		return End{-1, -1}
	}
	if epoch == referenceLatest(h) {
		return End{epoch, end}
	}
	higher := sort.Search(len(h), func(i int) bool { return h[i].Epoch > epoch })
	switch higher {
	case len(h):
		return End{-1, -1}
	case 0:
		return End{epoch, h[0].StartOffset}
	}
	return End{h[higher-1].Epoch, h[higher].StartOffset}
}

func referenceLinkedEnd(h History, epoch kafka.LeaderEpoch, end int64) End {
	switch latest := referenceLatest(h); {
	case epoch <= latest:
		return referenceEnd(h, epoch, end)
	case latest == kafka.NoLeaderEpoch:
		return End{epoch, end}
	default:
		return End{latest, end}
	}
}

func referenceAttachedEnd(h History, epoch kafka.LeaderEpoch, end int64) End {
	if epoch > referenceLatest(h) {
		return End{epoch, end}
	}
	return referenceEnd(h, epoch, end)
}

func referenceUploadedEnd(h History, epoch kafka.LeaderEpoch) End {
	end := End{epoch, math.MaxInt64}
	next := slices.IndexFunc(h, func(start Start) bool { return start.Epoch > epoch })
	if next >= 0 {
		end.EndOffset = h[next].StartOffset
	}
	if next > 0 {
		end.Epoch = h[next-1].Epoch
	}
	return end
}

func referenceErasedEnd(h History, epoch kafka.LeaderEpoch, end int64) int64 {
	for _, entry := range h {
		if entry.Epoch > epoch {
			return min(end, entry.StartOffset)
		}
	}
	return end
}

func referenceExportRound(own History, end End) (History, int64) {
	for ; len(own) > 0 && own[len(own)-1].Epoch > end.Epoch; own = own[:len(own)-1] {
		end.EndOffset = min(end.EndOffset, own[len(own)-1].StartOffset)
	}
	return own, end.EndOffset
}

func referenceTruncation(h History, end int64, leader End) int64 {
	switch own := referenceEnd(h, leader.Epoch, end); own.Epoch {
	case leader.Epoch:
		return min(own.EndOffset, leader.EndOffset, end)
	case kafka.NoLeaderEpoch:
		return min(leader.EndOffset, end)
	default:
		return min(own.EndOffset, end)
	}
}

func referenceShareCut(state, log History, leaderEpoch kafka.LeaderEpoch, logEnd int64) int64 {
	endOf := func(epoch kafka.LeaderEpoch) (end int64, missing bool) {
		next := sort.Search(len(log), func(i int) bool { return log[i].Epoch > epoch })
		end = logEnd
		if next < len(log) {
			end = min(end, log[next].StartOffset)
		}
		return end, next > 0 && log[next-1].Epoch != epoch
	}
	end, _ := endOf(leaderEpoch)
	for _, own := range slices.Backward(state) {
		epochEnd, missing := endOf(own.Epoch)
		end = min(end, epochEnd)
		if !missing {
			break
		}
		end = min(end, own.StartOffset)
	}
	return end
}

func TestLookupsMatchTheReferences(t *testing.T) {
	for _, h := range histories(nil) {
		eachPosition(func(epoch kafka.LeaderEpoch, offset int64) {
			expect := func(name string, got, want any) {
				if got != want {
					t.Fatalf("%s of %v, epoch %d, offset %d: got %v, want %v", name, h, epoch, offset, got, want)
				}
			}
			expect("latest", h.Latest(), referenceLatest(h))
			expect("epoch", h.At(offset), referenceAt(h, offset))
			expect("end", h.EndOf(epoch, offset), referenceEnd(h, epoch, offset))
			expect("linked end", h.ClosedEndOf(epoch, offset), referenceLinkedEnd(h, epoch, offset))
			expect("attached end", h.OpenEndOf(epoch, offset), referenceAttachedEnd(h, epoch, offset))
			if epoch >= 0 { // an export asks for no others
				expect("uploaded end", h.OpenEndOf(epoch, math.MaxInt64), referenceUploadedEnd(h, epoch))
			}
			expect("erased end", h.Clamp(epoch, offset), referenceErasedEnd(h, epoch, offset))
			rest, end := referenceExportRound(h, End{epoch, offset})
			expect("exported end", h.Clamp(epoch, offset), end)
			expect("exported epochs", len(h.Through(epoch)), len(rest))
		})
	}
}

func TestDivergenceMatchesTheReferences(t *testing.T) {
	for _, h := range histories(nil) {
		for logEnd := range int64(maxOffset + 2) {
			eachPosition(func(epoch kafka.LeaderEpoch, offset int64) {
				leader := End{epoch, offset}
				if got, want := h.DivergesAt(logEnd, leader), referenceTruncation(h, logEnd, leader); got != want {
					t.Fatalf("%v up to %d, leader %v: truncates at %d, want %d", h, logEnd, leader, got, want)
				}
				end := h.EndOf(epoch, logEnd)
				fetchDiverges := end.Epoch < epoch || end.EndOffset < offset
				coordinatorFits := end.Epoch == epoch && offset <= end.EndOffset
				if got := end.Covers(epoch, offset); got == fetchDiverges || epoch >= 0 && got != coordinatorFits {
					t.Fatalf("%v covers epoch %d up to %d: %t", end, epoch, offset, got)
				}
			})
		}
	}
}

func TestCommonEndMatchesTheReference(t *testing.T) {
	logs := histories(nil)
	for _, state := range append(histories(History{{kafka.NoLeaderEpoch, 2}}), logs...) {
		for _, log := range logs {
			eachPosition(func(epoch kafka.LeaderEpoch, end int64) {
				if got, want := state.CommonEnd(log, log.Clamp(epoch, end)), referenceShareCut(state, log, epoch, end); got != want {
					t.Fatalf("%v in epoch %d against %v up to %d: got %d, want %d", state, epoch, log, end, got, want)
				}
			})
		}
	}
}
