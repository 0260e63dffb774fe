package compaction

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// slowLog takes an hour for each pass.
type slowLog struct{ Log }

func (l slowLog) Replace(firstBase, endBase int64) (Sink, error) {
	time.Sleep(time.Hour)
	return l.Log.Replace(firstBase, endBase)
}

func TestLargeLogsDoNotHoldUpTheOffsetsTopic(t *testing.T) {
	for hasStandby, wantPasses := range map[bool]int64{true: 1, false: 0} {
		synctest.Test(t, func(t *testing.T) {
			config, offsets := poolConfig(), dirtyLog()
			config.Standby, offsets.settings.MinDirtyRatio = hasStandby, 1
			p := newPool(config, map[string]*memLog{
				"a": dirtyLog(), "b": dirtyLog(), "damaged": dirtyLog(), kafka.GroupMetadataTopic: offsets,
			})
			p.options.Find = func(tp kafka.TopicPartition) []Log {
				if tp.Topic == kafka.GroupMetadataTopic {
					return []Log{p.logs[tp.Topic]}
				}
				return []Log{slowLog{p.logs[tp.Topic]}}
			}
			*p.job(target{tp: kafka.TopicPartition{Topic: "damaged"}}) = job{
				failure: errors.New("corrupt"), retryAt: time.Now().Add(time.Second),
			}
			p.running(t, func() {
				time.Sleep(time.Minute + time.Second)
				p.logs[kafka.GroupMetadataTopic].mu.Lock()
				offsets.settings.MinDirtyRatio = 0.5
				p.logs[kafka.GroupMetadataTopic].mu.Unlock()
				time.Sleep(config.Backoff)
				synctest.Wait()
				if got := p.status(t, kafka.GroupMetadataTopic).Passes; got != wantPasses {
					t.Errorf("standby %v: %d passes over the offsets, want %d", hasStandby, got, wantPasses)
				}
				if p.status(t, "a").Running == p.status(t, "b").Running {
					t.Errorf("standby %v: want one pass over the other logs at a time", hasStandby)
				}
				if len(p.SetAside()) != 1 {
					t.Errorf("standby %v: the damaged log is no longer reported", hasStandby)
				}
			})
		})
	}
}

func TestWorkersShareTheDedupeBufferExactly(t *testing.T) {
	for _, test := range []struct {
		config  Config
		workers int
	}{{Config{Threads: 1}, 1}, {Config{Threads: 4}, 4}, {Config{Threads: 3, Standby: true}, 4}, {Config{Standby: true}, 0}} {
		config, total := test.config, int64(0)
		config.Enable, config.DedupeBufferBytes = true, 128<<20
		for _, as := range config.roles() {
			total += config.mapBytes(as)
		}
		if len(config.roles()) != test.workers || test.workers > 0 && total != config.DedupeBufferBytes {
			t.Errorf("%+v: the workers %v have %d bytes", config, config.roles(), total)
		}
	}
}
