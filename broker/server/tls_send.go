package server

const (
	// recordBytes is the maximum plaintext size of a TLS record, and recordOverhead the most bytes that encryption adds to
	// it.
	recordBytes    = 16 << 10
	recordOverhead = 64
	// sealedTogether is the number of plaintext bytes encrypted for one write system call. It is chosen so that the buffer
	// fits into 256 KiB.
	sealedTogether = 14 * recordBytes
	// sealedPiece is the read size for file regions sent over TLS. It is one TLS record less than sealedTogether, so that
	// the response bytes before the region fit into the same write.
	sealedPiece = sealedTogether - recordBytes
	// smallMemory is the size of the buffer that a busy connection keeps for small responses, such as those to
	// Produce, because using the pool allocates.
	smallMemory = 2 << 10
)

// flushSealed encrypts the pending output and writes it to the socket. It implements flush for TLS connections.
func (s *sender) flushSealed() error {
	left := 0
	for _, vector := range s.vectors {
		left += len(vector)
	}
	most := min(left, sealedTogether)
	joined := min(left, recordBytes)
	if s.tls.small == nil {
		s.tls.small = make([]byte, smallMemory)
	}
	memory := s.tls.small
	if size := joined + most + (most/recordBytes+1)*recordOverhead; size > len(memory) {
		buffer := s.pool.Get(size)
		defer buffer.Release()
		memory = buffer.Bytes()
	}
	for s.buffers = s.vectors; left > 0; left -= most {
		s.tls.collectIn(memory[joined:])
		err := s.seal(min(left, most), memory[:joined])
		if records := s.tls.take(); err == nil {
			err = s.write(records)
		}
		if err != nil {
			return err
		}
	}
	clear(s.vectors)
	s.vectors = s.vectors[:0]
	return nil
}

// seal encrypts the next size bytes of s.buffers into full TLS records. Data that spans buffers is copied into joined
// first, because each buffer would otherwise become its own record.
func (s *sender) seal(size int, joined []byte) error {
	for ; size > 0; size -= recordBytes {
		record := joined[:min(size, recordBytes)]
		if first := s.buffers[0]; len(first) >= len(record) {
			record, s.buffers[0] = first[:len(record)], first[len(record):]
		} else {
			_, _ = s.buffers.Read(record) // cannot fall short: the buffers hold at least size bytes
		}
		if _, err := s.tls.above.Write(record); err != nil {
			return err
		}
	}
	return nil
}

// write writes p to the socket, and fails if the client stalls.
func (s *sender) write(p []byte) error {
	s.begin()
	for {
		n, err := s.conn.Write(p)
		s.account(int64(n))
		if err == nil {
			return nil
		}
		if err := s.retry(err, int64(n)); err != nil {
			return err
		}
		p = p[n:]
	}
}
