package coordinator

import (
	"strings"
	"sync"
)

// staged is an in-memory index of the keys for which open transactions have records. It is normally small.
type staged struct {
	mu     sync.RWMutex // guards the fields below; no other lock is taken under it
	byKey  map[string]int
	owners map[int64]map[string]bool // the set of staged keys, by producer id
	bytes  int64                     // estimated memory of all staged keys
}

// keyBytes estimates the memory used by a staged key of the given length.
func keyBytes(length int) int64 { return 2 * int64(length+32) }

func (s *staged) size() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.bytes
}

func (s *staged) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byKey, s.owners = map[string]int{}, map[int64]map[string]bool{}
	s.bytes = 0
}

func (s *staged) add(producer int64, key []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := s.owners[producer]
	if keys == nil {
		keys = map[string]bool{}
		s.owners[producer] = keys
	}
	if !keys[string(key)] {
		keys[string(key)] = true
		s.byKey[string(key)]++
		s.bytes += keyBytes(len(key))
	}
}

// end removes the staged keys of a producer whose transaction has ended.
func (s *staged) end(producer int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.owners[producer] {
		s.release(key)
	}
	delete(s.owners, producer)
}

// remove drops a key from all transactions.
func (s *staged) remove(key []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey[string(key)] == 0 {
		return
	}
	s.bytes -= int64(s.byKey[string(key)]) * keyBytes(len(key))
	delete(s.byKey, string(key))
	for producer, keys := range s.owners {
		delete(keys, string(key))
		if len(keys) == 0 {
			delete(s.owners, producer)
		}
	}
}

func (s *staged) release(key string) {
	s.bytes -= keyBytes(len(key))
	s.byKey[key]--
	if s.byKey[key] == 0 {
		delete(s.byKey, key)
	}
}

func (s *staged) has(key []byte) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byKey[string(key)] > 0
}

func (s *staged) keys(prefix []byte) [][]byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var keys [][]byte
	for key := range s.byKey {
		if strings.HasPrefix(key, string(prefix)) {
			keys = append(keys, []byte(key))
		}
	}
	return keys
}

// producers returns the ids of the producers whose open transactions contain a record for key.
func (s *staged) producers(key []byte) []int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.byKey[string(key)] == 0 {
		return nil
	}
	var ids []int64
	for producer, keys := range s.owners {
		if keys[string(key)] {
			ids = append(ids, producer)
		}
	}
	return ids
}

// of reports whether the producer has records in an open transaction.
func (s *staged) of(producer int64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.owners[producer]) > 0
}
