package registry

// sequence finds the records that Redpanda ignores. Its nodes write without a leader: each puts the offset that it
// expects into the key as "seq", and a record that gets another offset has lost a race.
//
// A copy by a consumer and a producer has other offsets. There, a record has lost if it does not advance seq.
type sequence struct {
	next    int64 // above the seq of the last accepted record
	aligned bool  // that record was at its seq
}

func (q *sequence) accepts(seq, offset int64) bool {
	if seq != offset && (seq < q.next || q.aligned && seq < offset) {
		return false
	}
	q.next, q.aligned = seq+1, seq == offset
	return true
}
