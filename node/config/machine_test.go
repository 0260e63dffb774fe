package config

import (
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/settings"
)

// budgets are the settings that bound memory, with what they are by default.
var budgets = map[string]int64{
	"queued.max.request.bytes":       1 << 30,
	"firn.socket.max.answer.bytes":   128 << 20,
	"firn.tier.fetch.memory.bytes":   128 << 20,
	"firn.tier.read.ahead.bytes":     32 << 20,
	"log.cleaner.dedupe.buffer.size": 128 << 20,
}

func longOf(t *testing.T, cfg Config, name string) int64 {
	t.Helper()
	text, _ := cfg.Settings.Lookup(name)
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return number
}

func TestDefaultsFitTheMemoryThereIs(t *testing.T) {
	for _, bytes := range []int64{1, 64 << 20, 160 << 20, 1 << 30, 2 << 30} {
		cfg := load(t, Sources{MemoryBytes: bytes})
		// Answers take as much again as requests, and as what was read from the object store.
		together := 2*cfg.Server.MaxInFlightBytes + cfg.Server.MaxPooledBytes +
			2*cfg.Tier.FetchMemoryBytes + cfg.Cleaner.DedupeBufferBytes
		if bytes >= 64<<20 && together > bytes*3/4 {
			t.Errorf("with %d MiB %d MiB are given away", bytes>>20, together>>20)
		}
		for name, usual := range budgets {
			if is := longOf(t, cfg, name); is > usual || is < 1<<20 {
				t.Errorf("with %d MiB %s is %d", bytes>>20, name, is)
			}
			if origin := originOf(t, cfg, name); origin != OriginDefault {
				t.Errorf("%s is said to come from %s", name, origin)
			}
		}
		if notices := noticesOf(cfg); !strings.Contains(notices, "queued.max.request.bytes=") {
			t.Errorf("a start with %d MiB says %q", bytes>>20, notices)
		}
	}
}

func TestDefaultsStayWhereMemoryIsUnknown(t *testing.T) {
	for _, bytes := range []int64{0, math.MaxInt64} {
		cfg := load(t, Sources{MemoryBytes: bytes})
		for name, usual := range budgets {
			if is := longOf(t, cfg, name); is != usual {
				t.Errorf("with %d bytes %s is %d, want %d", bytes, name, is, usual)
			}
		}
		if notices := noticesOf(cfg); notices != "" {
			t.Errorf("a start with %d bytes says %q", bytes, notices)
		}
	}
}

// TestWhatSomebodyHasSetIsNotFittedToMemory: and what must agree with it does.
func TestWhatSomebodyHasSetIsNotFittedToMemory(t *testing.T) {
	for name, usual := range budgets {
		cfg := load(t, Sources{MemoryBytes: 160 << 20, Set: []string{name + "=" + strconv.FormatInt(usual, 10)}})
		if is := longOf(t, cfg, name); is != usual {
			t.Errorf("%s was set to %d and is %d", name, usual, is)
		}
	}
	cfg := load(t, Sources{MemoryBytes: 160 << 20, Set: []string{"log.cleaner.threads=50"}})
	if is := cfg.Cleaner.DedupeBufferBytes; is != 50<<20 {
		t.Errorf("50 threads of the log cleaner have %d bytes for keys", is)
	}
	cfg = load(t, Sources{MemoryBytes: 160 << 20, Set: []string{"queued.max.request.bytes=-1"}})
	if is := cfg.Server.MaxInFlightBytes; is != math.MaxInt64 {
		t.Errorf("requests are bounded by %d bytes though somebody wants no bound", is)
	}
}

func TestMemoryDefaultsFollowTheMachineAndAreDescribed(t *testing.T) {
	for memory, want := range map[int64][4]int64{ // in MiB
		512: {64, 8, 64, 64}, 2 << 10: {256, 32, 128, 128}, 4 << 10: {512, 64, 256, 384}, 8 << 10: {1024, 128, 512, 896},
		64 << 10: {2048, 128, 4096, 8064}, 1 << 20: {4096, 128, 8192, 12288},
	} {
		cfg := load(t, Sources{MemoryBytes: memory << 20})
		described := map[string]settings.Entry{}
		for _, entry := range settings.DescribeBroker(settings.BrokerLayers{Static: cfg.Settings.Lookup}) {
			described[entry.Name] = entry
		}
		for i, limit := range []struct {
			name  string
			bytes int64
		}{
			{"queued.max.request.bytes", cfg.Server.MaxInFlightBytes},
			{"firn.socket.max.answer.bytes", cfg.Server.MaxInFlightBytesPerConnection},
			{"firn.tier.fetch.memory.bytes", cfg.Tier.FetchMemoryBytes},
			{"log.cleaner.dedupe.buffer.size", cfg.Cleaner.DedupeBufferBytes},
		} {
			if limit.bytes != want[i]<<20 {
				t.Errorf("with %d MiB, %s is %d MiB, want %d", memory, limit.name, limit.bytes>>20, want[i])
			}
			entry, text := described[limit.name], strconv.FormatInt(limit.bytes, 10)
			if *entry.Value != text || *entry.Synonyms[0].Value != text || entry.Source != settings.BuiltIn {
				t.Errorf("with %d MiB, %s is described as %s from source %d", memory, limit.name, *entry.Value, entry.Source)
			}
		}
		if cfg.Server.MaxPooledBytes > 64<<20 {
			t.Errorf("with %d MiB, an idle node keeps %d bytes of buffers", memory, cfg.Server.MaxPooledBytes)
		}
	}
}

func TestMemorySettingsStayExactOnALargeMachine(t *testing.T) {
	for name, usual := range budgets {
		for _, want := range []int64{usual, usual/2 + 1} {
			cfg := load(t, Sources{MemoryBytes: 256 << 30, Set: []string{name + "=" + strconv.FormatInt(want, 10)}})
			if got := longOf(t, cfg, name); got != want || strings.Contains(noticesOf(cfg), name+"=") {
				t.Errorf("%s was set to %d and is %d, with the notices %q", name, want, got, noticesOf(cfg))
			}
		}
	}
}

func TestBackgroundWorkFollowsTheMachine(t *testing.T) {
	for _, test := range []struct {
		name                          string
		gib                           int64
		processors                    int
		set                           string
		threads, diskOperations, jobs int
	}{
		{name: "an embedded node", threads: 1, diskOperations: 1, jobs: 1},
		{name: "only the memory is known", gib: 256, threads: 1, diskOperations: 1, jobs: 1},
		{name: "only the cores are known", processors: 32, threads: 1, diskOperations: 4, jobs: 4},
		{name: "a small machine", gib: 4, processors: 2, threads: 1, diskOperations: 1, jobs: 1},
		{name: "a medium machine", gib: 14, processors: 8, threads: 1, diskOperations: 1, jobs: 4},
		{name: "a large machine", gib: 115, processors: 32, threads: 8, diskOperations: 4, jobs: 8},
		{name: "a huge machine", gib: 1024, processors: 256, threads: 8, diskOperations: 4, jobs: 16},
		{name: "many cores with little memory", gib: 1, processors: 32, threads: 1, diskOperations: 4, jobs: 1},
		{name: "set threads stay", gib: 115, processors: 32, set: "log.cleaner.threads=1", threads: 1, diskOperations: 4, jobs: 8},
		{name: "a set buffer is not divided into small maps", gib: 115, processors: 32,
			set: "log.cleaner.dedupe.buffer.size=134217728", threads: 1, diskOperations: 4, jobs: 8},
	} {
		cfg := load(t, Sources{MemoryBytes: test.gib << 30, Processors: test.processors, Set: strings.Fields(test.set)})
		if want := (BackgroundConfig{DiskOperations: test.diskOperations, TableJobs: test.jobs}); cfg.Background != want {
			t.Errorf("%s: %+v, want %+v", test.name, cfg.Background, want)
		}
		if cfg.Cleaner.Threads != test.threads || longOf(t, cfg, "log.cleaner.threads") != int64(test.threads) ||
			cfg.Cleaner.Standby == strings.Contains(test.set, "threads") {
			t.Errorf("%s: %+v, want %d threads", test.name, cfg.Cleaner, test.threads)
		}
	}
}

// The terms are those of the sizing guide, with two tables that backfill. A fifth is left for all else.
func TestAllDefaultsTogetherFitTheMachine(t *testing.T) {
	for bytes := int64(4 << 30); bytes <= 1<<40; bytes += bytes / 4 {
		cfg := load(t, Sources{MemoryBytes: bytes, Processors: 256})
		together := 2*cfg.Server.MaxInFlightBytes + cfg.Server.MaxPooledBytes + 2*cfg.Tier.FetchMemoryBytes +
			cfg.Cleaner.DedupeBufferBytes + int64(cfg.Cleaner.Threads+1)*36<<20 +
			2*int64(cfg.Background.TableJobs)*tableJobMemory
		if together > bytes*4/5 {
			t.Errorf("with %d MiB, the limits add up to %d MiB", bytes>>20, together>>20)
		}
	}
}
