package config

import (
	"math"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/settings"
)

const (
	// On a small node, each large memory pool defaults to 1/memoryShare of the memory: requests, responses, remote reads,
	// responses with remote data, and the log cleaner's offset map. Request processing and coordinator state get the same
	// size as requests. The pools are rarely all full at once.
	memoryShare = 8
	// On a large machine, the default limits for remote reads and for requests grow to the memory size divided by these
	// values. The shares are small, so that most memory is left for the page cache: remote reads can use twice their
	// limit, and about seven pools are sized from the request limit.
	largeFetchShare, largeRequestShare = 16, 32
	// maxFetchMemory caps the default of firn.tier.fetch.memory.bytes. It fits two 4 MiB reads for each of 1,000
	// partitions.
	maxFetchMemory = 8 << 30
	// keptFetchMemory limits the memory that caches remote records after they were read, unless
	// firn.tier.fetch.memory.bytes is set. Otherwise, on a large machine, one scan would fill the whole remote read budget
	// at the expense of the page cache.
	keptFetchMemory = 128 << 20
	// maxRequestMemory caps the default of queued.max.request.bytes, because that setting also limits the work that one
	// request can cause.
	maxRequestMemory = 4 << 30
	// smallNodeMemory is subtracted from the node's memory when sizing the cleaner's dedupe buffer, so that the buffer
	// exceeds its built-in default only on nodes with more than 2 GiB.
	smallNodeMemory = 1 << 30
	// maxCleanerMemory caps the default size of the cleaner's dedupe buffer. It is enough for eight threads.
	maxCleanerMemory = 8 * cleanerThreadMemory
	// cleanerThreadMemory is the dedupe buffer space, about 56 million keys, that each cleaner thread must have before the
	// default thread count grows. A smaller offset map needs more passes, each of which rewrites the whole log, and that
	// costs more than another thread gains.
	cleanerThreadMemory = 1536 << 20
	// tableJobMemory is the most memory that one export job needs. The jobs of a table get 1/memoryShare of the node's
	// memory.
	tableJobMemory = 160 << 20
)

const (
	// The log cleaner gets 1/backgroundShare of the processors, and so does a table export on a large machine.
	backgroundShare = 4
	// A table export runs one job for every two processors, up to usualTableJobs. On a large machine it runs up to
	// maxTableJobs. Each job also needs 512 MiB of scratch space.
	usualTableJobs, maxTableJobs = 4, 16
	// Larger machines have faster disks, so each disk gets one concurrent background operation for every
	// processorsPerDiskOperation processors. A flush may wait for all of them, which is 2 MiB with maxDiskOperations.
	processorsPerDiskOperation, maxDiskOperations = 8, 4
)

// BackgroundConfig limits the concurrency of background work. It has no settings, and is derived from the machine's
// processors and memory.
type BackgroundConfig struct {
	// DiskOperations is the number of concurrent background operations per log directory under live traffic. Load sets it
	// to between 1 and 4.
	DiskOperations int
	// TableJobs is the number of files that the export of one table writes concurrently. Load sets it to between 1 and 16.
	TableJobs int
}

// fitMachine derives defaults from the machine's memory and processors, and returns the limits for background work. It
// does not change explicitly configured values.
func (s *Settings) fitMachine(sources Sources) BackgroundConfig {
	memory, processors := sources.MemoryBytes, sources.Processors
	jobs := min(processors/2, usualTableJobs)
	if memory > 0 && memory != math.MaxInt64 { // if the memory size is unknown or unlimited, the built-in defaults apply
		s.fitMemory(memory)
		jobs = int(min(int64(max(jobs, processors/backgroundShare)), memory/memoryShare/tableJobMemory, maxTableJobs))
	}
	s.fitCleanerThreads(processors)
	return BackgroundConfig{
		DiskOperations: min(max(processors/processorsPerDiskOperation, 1), maxDiskOperations), TableJobs: max(jobs, 1),
	}
}

// fitCleanerThreads raises the default of log.cleaner.threads with the number of processors, as long as the dedupe
// buffer has cleanerThreadMemory for each thread.
func (s *Settings) fitCleanerThreads(processors int) {
	const name = "log.cleaner.threads"
	text, _ := s.Lookup("log.cleaner.dedupe.buffer.size")
	buffer, _ := settings.ParseLong(text) // Settings.judge reports an invalid value
	threads := min(int64(processors/backgroundShare), buffer/cleanerThreadMemory)
	if _, explicit := s.values[name]; !explicit && threads > 1 {
		s.defaults[name] = strconv.FormatInt(threads, 10)
		s.note("with %d processors: %s=%d", processors, name, threads)
	}
}

// fitMemory derives the defaults of the memory limits from the node's memory. They are only limits: nothing is
// allocated in advance.
func (s *Settings) fitMemory(bytes int64) {
	var changed []string
	// fit lowers a setting's built-in default to atMost, or raises it to atLeast.
	fit := func(name string, atMost, atLeast int64) {
		setting, _ := settings.LookupBroker(name)
		usual, err := settings.ParseLong(setting.Default)
		value := max(min(usual, atMost), atLeast)
		if _, explicit := s.values[name]; explicit || err != nil || value == usual {
			return
		}
		s.defaults[name] = strconv.FormatInt(value, 10)
		changed = append(changed, name+"="+s.defaults[name])
	}
	share := bytes / memoryShare
	fit("queued.max.request.bytes", max(share, 1<<20), min(bytes/largeRequestShare, maxRequestMemory))
	fit("firn.socket.max.answer.bytes", max(share/8, 1<<20), 0)
	fit("firn.tier.fetch.memory.bytes", max(share, 8<<20, s.number("firn.tier.read.ahead.bytes")),
		min(bytes/largeFetchShare, maxFetchMemory))
	fit("log.cleaner.dedupe.buffer.size", max(share, max(s.number("log.cleaner.threads"), 1)<<20),
		min((bytes-smallNodeMemory)/memoryShare, maxCleanerMemory))
	if len(changed) > 0 {
		s.note("with %s of memory: %s", human.Bytes(bytes), strings.Join(changed, ", "))
	}
}

// number returns the explicit value of a numeric setting, or 0 if it is unset or invalid. Settings.judge validates it.
func (s *Settings) number(name string) int64 {
	number, err := settings.ParseLong(s.values[name].text)
	if err != nil {
		return 0
	}
	return number
}
