package columns

import "encoding/hex"

// UUIDBytes is the size of a UUID value in bytes.
const UUIDBytes = 16

// parseUUID reads the form 123e4567-e89b-12d3-a456-426614174000, in any letter case.
func (r *Rows) parseUUID(text []byte) (bits uint64, fits bool) {
	if len(text) != 36 || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
		return 0, false
	}
	var id [UUIDBytes]byte
	filled := 0
	for _, digits := range [...][]byte{text[:8], text[9:13], text[14:18], text[19:23], text[24:]} {
		n, err := hex.Decode(id[filled:], digits)
		if err != nil {
			return 0, false
		}
		filled += n
	}
	return r.keep(id[:]), true
}
