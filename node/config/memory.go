package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

// memoryShare is the part of the process's memory that each of its large users gets unless a setting says otherwise:
// requests, answers, what is read from the object store, answers made of it, and the keys of the log cleaner. The work
// on requests and the coordinators' state are sized like the requests. They are rarely all full at once.
const memoryShare = 8

// fitMemory lowers defaults that are too much for so many bytes of memory; 0 is no limit. What the sources set stays,
// and what must fit to it does.
func (s *Settings) fitMemory(bytes int64) {
	if bytes <= 0 {
		return
	}
	share := bytes / memoryShare
	var lowered []string
	lower := func(name string, to int64) {
		setting, _ := settings.LookupBroker(name)
		usual, err := settings.ParseLong(setting.Default)
		if _, explicit := s.values[name]; explicit || err != nil || to >= usual {
			return
		}
		s.defaults[name] = strconv.FormatInt(to, 10)
		lowered = append(lowered, name+"="+s.defaults[name])
	}
	lower("queued.max.request.bytes", max(share, 1<<20))
	lower("firn.socket.max.answer.bytes", max(share/8, 1<<20))
	lower("firn.tier.fetch.memory.bytes", max(share, 8<<20, s.number("firn.tier.read.ahead.bytes")))
	lower("log.cleaner.dedupe.buffer.size", max(share, max(s.number("log.cleaner.threads"), 1)<<20))
	if len(lowered) > 0 {
		s.note("with %s of memory: %s", mebibytes(bytes), strings.Join(lowered, ", "))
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
