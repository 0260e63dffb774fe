package state

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble stops replaying its write-ahead log at the first record with a bad checksum, and treats it as a write torn by
// a power loss. A later record can prove that it is corruption instead, because each record stores the offset up to
// which the log was synced. But Pebble looks for such records only from the next 32 KiB block on, and firn's logs often
// have no next block. So Open checks the rest of the log itself, to keep acknowledged writes from being dropped
// silently.
//
// The log consists of 32 KiB blocks of chunks. Chunks are little endian, and never cross the end of a block:
//
//	position  size  field
//	       0     4  masked CRC32C of everything from the encoding on
//	       4     2  length of the payload
//	       6     1  encoding: 1–4 header ends here, 5–8 header has a log number, 9–12 also a synced offset
//	       7     4  low 32 bits of the log number; that number plus one in the trailer that ends the log
//	      11     8  synced offset: the file was durable up to here when the chunk was written
const (
	walBlockBytes  = 32 << 10
	walHeaderBytes = 7
	walNumberBytes = 11
	walSyncedBytes = 19
)

// corruptLogError describes the first damaged chunk of a write-ahead log.
type corruptLogError struct {
	path     string
	position int
}

func (e *corruptLogError) Error() string {
	return fmt.Sprintf("%s is corrupt at byte %d, within data that had been synced", e.path, e.position)
}

// checkLogs returns an error if a write-ahead log is corrupt below its synced offset.
func checkLogs(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return fmt.Errorf("list %s: %w", dir, err)
	}
	for _, name := range names {
		number, isLog := logNumber(name)
		if !isLog {
			continue
		}
		path := fs.PathJoin(dir, name)
		data, err := readFile(fs, path)
		if err != nil {
			return fmt.Errorf("read %s: %w", path, err)
		}
		if position, damaged := findDamage(data, number); damaged {
			return &corruptLogError{path: path, position: position}
		}
	}
	return nil
}

// logNumber parses the number from the name of a write-ahead log, such as 000012.log. It returns false for other files.
func logNumber(name string) (uint32, bool) {
	digits, isLog := strings.CutSuffix(name, ".log")
	if !isLog {
		return 0, false
	}
	number, err := strconv.ParseUint(digits, 10, 64)
	return uint32(number), err == nil
}

func readFile(fs vfs.FS, path string) ([]byte, error) {
	file, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

// findDamage returns the position of the first invalid chunk, if a later chunk shows that it had been synced.
func findDamage(data []byte, number uint32) (position int, damaged bool) {
	stop := endOfChunks(data, number)
	for at := stop + 1; at+walSyncedBytes <= len(data); at++ {
		chunk, ok := parseChunk(restOfBlock(data, at), number)
		if ok && chunk.synced > uint64(stop) {
			return stop, true
		}
	}
	return 0, false
}

// endOfChunks returns the position of the first invalid chunk in a write-ahead log, or len(data) if there is none.
func endOfChunks(data []byte, number uint32) int {
	at := 0
	for at < len(data) {
		rest := restOfBlock(data, at)
		if len(rest) < walSyncedBytes && allZero(rest) {
			at += len(rest) // skip the padding at the end of a block
			continue
		}
		chunk, ok := parseChunk(rest, number)
		if !ok {
			if trailer, ok := parseChunk(rest, number+1); ok && trailer.size == walNumberBytes {
				return len(data) // the log was closed here; the rest is left over from the file's previous use
			}
			return at
		}
		at += chunk.size
	}
	return at
}

func restOfBlock(data []byte, at int) []byte {
	return data[at:min(len(data), (at/walBlockBytes+1)*walBlockBytes)]
}

func allZero(data []byte) bool {
	for _, b := range data {
		if b != 0 {
			return false
		}
	}
	return true
}

// walChunk holds the fields of a write-ahead log chunk that findDamage needs.
type walChunk struct {
	size   int    // header and payload
	synced uint64 // the log's synced offset; 0 if the header has none
}

// parseChunk parses the chunk at the start of data, which must not extend past the end of the block. It returns false
// if the chunk is invalid, or belongs to a log other than number.
func parseChunk(data []byte, number uint32) (walChunk, bool) {
	if len(data) < walHeaderBytes {
		return walChunk{}, false
	}
	header := walHeaderBytes
	switch encoding := data[6]; {
	case encoding >= 1 && encoding <= 4:
	case encoding <= 8 && encoding != 0:
		header = walNumberBytes
	case encoding <= 12 && encoding != 0:
		header = walSyncedBytes
	default:
		return walChunk{}, false
	}
	chunk := walChunk{size: header + int(binary.LittleEndian.Uint16(data[4:]))}
	if chunk.size > len(data) {
		return walChunk{}, false
	}
	if header >= walNumberBytes && binary.LittleEndian.Uint32(data[7:]) != number {
		return walChunk{}, false
	}
	if header == walSyncedBytes {
		chunk.synced = binary.LittleEndian.Uint64(data[11:])
	}
	return chunk, binary.LittleEndian.Uint32(data) == maskedChecksum(data[6:chunk.size])
}

// maskedChecksum returns the CRC32C of data, masked as in LevelDB: rotated, and with a constant added. Masking keeps
// the checksum effective for data that itself contains CRCs.
func maskedChecksum(data []byte) uint32 {
	sum := crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
	return (sum>>15 | sum<<17) + 0xa282ead8
}
