package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

const (
	// memoryShare divides the memory of a small node among its large users: requests, responses, remote reads, responses
	// made of them, and the log cleaner's keys. The work on requests and the coordinators' state are sized like the
	// requests. They are rarely all full at once.
	memoryShare = 8
	// Above the table's defaults the shares are smaller, so that a large machine keeps most of its memory for the page
	// cache. Remote reads can use twice their setting, and the request budget sizes about seven pools.
	largeFetchShare, largeRequestShare = 16, 32
	// maxFetchMemory holds two reads of 4 MiB for each of 1,000 partitions.
	maxFetchMemory = 8 << 30
	// keptFetchMemory keeps a single scan from taking all of a large default away from the page cache.
	keptFetchMemory = 128 << 20
	// maxRequestMemory caps the request budget, because it also limits the work that one request can cause.
	maxRequestMemory = 4 << 30
)

// fitMemory derives every default that depends on the node's memory. All of them are limits, and reserve nothing. If
// the memory is unknown or unlimited, the table's defaults apply. A value that a source sets never changes.
func (s *Settings) fitMemory(bytes int64) {
	if bytes <= 0 || bytes == math.MaxInt64 {
		return
	}
	var changed []string
	// fit lowers the table's default to atMost, or raises it to atLeast.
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
	fit("log.cleaner.dedupe.buffer.size", max(share, max(s.number("log.cleaner.threads"), 1)<<20), 0)
	if len(changed) > 0 {
		s.note("with %s of memory: %s", mebibytes(bytes), strings.Join(changed, ", "))
	}
}

// number is what a source sets, or 0. Settings.judge reports whether it is allowed.
func (s *Settings) number(name string) int64 {
	number, err := settings.ParseLong(s.values[name].text)
	if err != nil {
		return 0
	}
	return number
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%d MiB", bytes>>20) }
