package audit

import "strings"

// maxReads limits one user's logged reads per interval, each of another topic. The limit for all users together is
// twice as high. That bounds the memory to about 2 MB with usual names, and to 16 MB with the longest.
const maxReads = 10_000

// topicRead is the key by which reads are deduplicated.
type topicRead struct{ principal, topic string }

// WithReads makes l log reads if on is true, and returns l. Call it before l is used.
func (l *Log) WithReads(on bool) *Log {
	l.logsReads = on
	return l
}

// LogsReads reports whether Read logs anything.
func (l *Log) LogsReads() bool { return l != nil && l.logsReads }

// HasRead reports whether a principal's read of a topic is already logged in this interval. It lets a frequent caller
// skip Read, and takes only a shared lock.
func (l *Log) HasRead(principal, topic string) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.window != nil && l.window.reads[topicRead{cut(principal), cut(topic)}]
}

// Read records that a client has read records of a topic, or has been told where they are in the object store. It logs
// one line per principal, topic and interval, and allocates only for that line.
func (l *Log) Read(who Who, topic, api string) {
	if !l.LogsReads() {
		return
	}
	l.mu.Lock()
	key, first := l.current().addRead(topicRead{cut(who.Principal), cut(topic)})
	l.mu.Unlock()
	if first {
		who.Principal = key.principal
		l.logger.Info(read.String(), append(who.attrs(), "topic", key.topic, "api", api)...)
	}
}

// addRead returns a copy of key, and true, if the read is the first of its kind and within the limits.
func (w *window) addRead(key topicRead) (topicRead, bool) {
	if w.reads[key] || !w.takeUserLine(read, key.principal, maxReads) {
		return topicRead{}, false
	}
	key = topicRead{strings.Clone(key.principal), strings.Clone(key.topic)}
	w.reads[key] = true
	return key, true
}
