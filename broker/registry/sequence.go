package registry

// sequence detects the _schemas records that Redpanda ignores. Redpanda's nodes write without a leader: each puts the
// offset that it expects into the record's key as "seq", and a record that lands at another offset has lost a race.
//
// In a topic that was copied by consuming and producing, the offsets no longer match seq. There, a record has lost the
// race if its seq is not above that of the last accepted record.
type sequence struct {
	next    int64 // one more than the seq of the last accepted record
	aligned bool  // the last accepted record's offset was equal to its seq
}

func (q *sequence) accepts(seq, offset int64) bool {
	if seq != offset && (seq < q.next || q.aligned && seq < offset) {
		return false
	}
	q.next, q.aligned = seq+1, seq == offset
	return true
}
