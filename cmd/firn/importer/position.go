package importer

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/table/rowfile"
)

const (
	// namePrefix is the prefix of every input's group id and transactional id, so that prefixed ACLs can cover all
	// imports.
	namePrefix      = kafka.ImportPrefix
	positionVersion = 1
	// sumBytes is the block size for the checksums in a file's fingerprint.
	sumBytes = 256 << 10
)

// position is the progress of an input's import. It is stored as a group's committed offset, with the exported fields
// as its metadata (see docs/internals/format.md).
type position struct {
	row           int64 // the number of the last row that was sent or rejected; stored as the offset
	Version       int   `json:"version"`
	Records       int64 `json:"records"`
	Rejected      int64 `json:"rejected"`
	RejectedBytes int64 `json:"rejected_bytes"`
	Done          bool  `json:"done"`
	// Marked is how many of Records lie in the stored offset ranges (marks). It is less than Records if an earlier
	// release, which stored no marks, began the import.
	Marked int64 `json:"marked,omitempty"`
	// State is the state that a Writer saves with each commit. It is split into chunks for storage, and MoreState is the
	// number of chunks stored in additional consumer groups.
	State     string `json:"state,omitempty"`
	MoreState int    `json:"more_state,omitempty"`
}

func parsePosition(offset int64, metadata string) (position, error) {
	at := position{row: offset}
	if err := json.Unmarshal([]byte(metadata), &at); err != nil || at.Version != positionVersion {
		return at, errors.New("its offset was committed by another program or a newer firn: --id NAME starts from the " +
			"first row")
	}
	return at, nil
}

// metadata encodes the position and the imported offset ranges m as offset commit metadata. texts[n] belongs to
// partition n; there is more than one text only if m needs several pages.
func (p position) metadata(m marks) (texts []string) {
	p.Version = positionVersion
	for n, one := range m.pages() {
		var document any = one
		if n == 0 {
			document = struct {
				position
				page
			}{p, one}
		}
		text, _ := json.Marshal(document) // cannot fail for these types
		texts = append(texts, string(text))
	}
	return texts
}

// fingerprint returns an id for the import of an input into a topic. It hashes a file's whole content, so that a file
// that differs only in the middle is not mistaken for one already imported. For a stream, the id is random.
func fingerprint(ctx context.Context, in *input, topic target, id string) (string, error) {
	if in.stream != nil {
		return rand.Text(), nil
	}
	digest := sha256.New()
	fmt.Fprintf(digest, "%s\n%x\n%s\n", topic.name, topic.id[:], id)
	block := make([]byte, sumBytes)
	for _, name := range in.files {
		if err := sumFile(ctx, digest, name, block); err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(digest.Sum(nil)[:16]), nil
}

// withConstants extends a fingerprint with the fields that a file's directories add to its rows.
func withConstants(fingerprint string, constants []rowfile.Constant) string {
	digest := sha256.New()
	fmt.Fprintln(digest, fingerprint)
	for _, c := range constants {
		if c.Text == nil {
			fmt.Fprintf(digest, "%x\n", c.Name)
		} else {
			fmt.Fprintf(digest, "%x=%x\n", c.Name, c.Text)
		}
	}
	return hex.EncodeToString(digest.Sum(nil)[:16])
}

// sumFile writes one line to digest for each block of a file, with the block's size and two different CRC-32 checksums.
// The two provide 64 bits, and are much faster to compute than SHA-256.
func sumFile(ctx context.Context, digest io.Writer, name string, block []byte) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	for ctx.Err() == nil {
		n, err := io.ReadFull(file, block)
		fmt.Fprintf(digest, "%d %08x %08x\n", n, crc32.ChecksumIEEE(block[:n]), crc32.Checksum(block[:n], castagnoli))
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
