package storage

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// A journal file has a header, and then one frame for each sync:
//
//	header: version 1, sequence 8, lap 16, CRC32C of these 4
//	frame:  lap 16, CRC32C of the rest 4, size of the entries 4, entries
//	entry:  generation 16, segment's base offset 8, position 4, size 4, bytes of the segment
//
// A file is reused in place. The lap is a random id that tells its frames from older content. No producer can know it,
// so a record never passes for a frame.
const (
	journalVersion    = 1
	journalHeaderSize = 1 + 8 + 16 + 4
	frameHeaderSize   = 16 + 4 + 4
	entryHeaderSize   = 16 + 8 + 4 + 4
	// maxFrameSize bounds the memory of the journal's writer and reader.
	maxFrameSize = 2 << 20
)

func journalPaths(logDir string) [2]string {
	return [2]string{path.Join(logDir, journalPrefix+"0"), path.Join(logDir, journalPrefix+"1")}
}

func journalChecksum(data []byte) uint32 { return crc32.Checksum(data, castagnoli) }

type journalHeader struct {
	sequence uint64 // the file with the lower one has the older frames
	lap      kafka.UUID
}

func (h journalHeader) encode() []byte {
	data := append(binary.BigEndian.AppendUint64([]byte{journalVersion}, h.sequence), h.lap[:]...)
	return binary.BigEndian.AppendUint32(data, journalChecksum(data))
}

// journalEntry is a copy of whole batches of an active segment.
type journalEntry struct {
	generation kafka.UUID
	baseOffset int64
	position   int64
	data       []byte
}

// beginFrame starts a frame in buffer. Add entries with appendEntry, and then call endFrame.
func beginFrame(buffer []byte, lap kafka.UUID) []byte {
	return binary.BigEndian.AppendUint64(append(buffer[:0], lap[:]...), 0)
}

// appendEntry adds an entry of size bytes to a frame. The caller must fill in data.
func appendEntry(frame []byte, generation kafka.UUID, baseOffset, position int64, size int) (grown, data []byte) {
	frame = binary.BigEndian.AppendUint64(append(frame, generation[:]...), uint64(baseOffset))
	frame = binary.BigEndian.AppendUint32(frame, uint32(position))
	frame = binary.BigEndian.AppendUint32(frame, uint32(size))
	grown = slices.Grow(frame, size)[:len(frame)+size]
	return grown, grown[len(frame):]
}

func endFrame(frame []byte) {
	binary.BigEndian.PutUint32(frame[20:], uint32(len(frame)-frameHeaderSize))
	binary.BigEndian.PutUint32(frame[16:], journalChecksum(frame[20:]))
}

// journalFindings is what reading a journal has shown about its files.
type journalFindings struct {
	missing int           // the number of files that do not exist
	damage  *CorruptError // the first damage that no crash explains
	torn    bool          // the last frame of a file is invalid, as after a crash during its write
}

func (f *journalFindings) damaged(file vfs.File, position int64, reason string) {
	if f.damage == nil {
		f.damage = &CorruptError{File: file.Name(), Position: position, Err: errors.New(reason)}
	}
}

// readJournal visits the intact entries of a log directory's journal, oldest first. It continues after damage. An
// entry's data is valid only during the visit.
func readJournal(fsys vfs.FS, logDir string, visit func(journalEntry) error) (found journalFindings, err error) {
	type headed struct {
		journalHeader
		file vfs.File
	}
	var files []headed
	for _, name := range journalPaths(logDir) {
		file, err := fsys.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			found.missing++
			continue
		} else if err != nil {
			return found, err
		}
		defer file.Close()
		var data [journalHeaderSize]byte
		if _, err := file.ReadAt(data[:], 0); err != nil && err != io.EOF {
			return found, err
		}
		switch {
		case binary.BigEndian.Uint32(data[25:]) != journalChecksum(data[:25]):
			found.damaged(file, 0, "the journal's header is corrupt")
		case data[0] != journalVersion:
			return found, fmt.Errorf("%s has version %d: use the release that wrote it", name, data[0])
		default:
			files = append(files, headed{journalHeader{binary.BigEndian.Uint64(data[1:]), kafka.UUID(data[9:25])}, file})
		}
	}
	slices.SortFunc(files, func(a, b headed) int { return cmp.Compare(a.sequence, b.sequence) })
	for _, f := range files {
		if err := found.readFrames(f.file, f.lap, visit); err != nil {
			return found, err
		}
	}
	return found, nil
}

// readFrames visits the entries of a file's frames. Each frame was synced before the next was written, so anything else
// before a valid frame is damage.
func (f *journalFindings) readFrames(file vfs.File, lap kafka.UUID, visit func(journalEntry) error) error {
	size, err := file.Size()
	if err != nil {
		return err
	}
	in := bufio.NewReaderSize(io.NewSectionReader(file, journalHeaderSize, size), int(min(size, maxFrameSize)))
	position, validEnd, torn := int64(journalHeaderSize), int64(journalHeaderSize), false
	for size-position >= frameHeaderSize {
		frame, begins, err := peekFrame(in, lap, size-position)
		if err != nil {
			return fmt.Errorf("read %s: %w", file.Name(), err)
		}
		step := len(frame)
		if frame == nil {
			torn, step = torn || begins, distanceToLap(in, lap)
		} else {
			whole, err := visitEntries(frame[frameHeaderSize:], visit)
			if err != nil {
				return err
			}
			if position > validEnd || !whole {
				f.damaged(file, validEnd, "a frame of the journal is corrupt")
			}
			validEnd, torn = position+int64(step), false
		}
		_, _ = in.Discard(step) // these bytes are buffered
		position += int64(step)
	}
	f.torn = f.torn || torn
	return nil
}

// peekFrame returns the valid frame that comes next, or nil. begins is set if the next bytes are the lap's id.
func peekFrame(in *bufio.Reader, lap kafka.UUID, left int64) (frame []byte, begins bool, err error) {
	header, err := in.Peek(frameHeaderSize)
	if err != nil || kafka.UUID(header) != lap {
		return nil, false, err
	}
	size := frameHeaderSize + int64(binary.BigEndian.Uint32(header[20:]))
	if size > min(left, maxFrameSize) {
		return nil, true, nil
	}
	frame, err = in.Peek(int(size))
	if err != nil || binary.BigEndian.Uint32(frame[16:]) != journalChecksum(frame[20:]) {
		return nil, true, err
	}
	return frame, true, nil
}

// distanceToLap returns how many buffered bytes precede the next place at which a frame may begin.
func distanceToLap(in *bufio.Reader, lap kafka.UUID) int {
	buffered, _ := in.Peek(in.Buffered()) // reads nothing
	if i := bytes.Index(buffered[1:], lap[:]); i >= 0 {
		return i + 1
	}
	return len(buffered) - len(lap) + 1
}

// visitEntries visits the entries of a frame, and reports whether they fill it exactly.
func visitEntries(rest []byte, visit func(journalEntry) error) (whole bool, err error) {
	for len(rest) >= entryHeaderSize && err == nil {
		end := entryHeaderSize + int64(binary.BigEndian.Uint32(rest[28:]))
		if end > int64(len(rest)) {
			break
		}
		err = visit(journalEntry{
			generation: kafka.UUID(rest), baseOffset: int64(binary.BigEndian.Uint64(rest[16:])),
			position: int64(binary.BigEndian.Uint32(rest[24:])), data: rest[entryHeaderSize:end],
		})
		rest = rest[end:]
	}
	return len(rest) == 0, err
}
