package importer

import (
	"encoding/json"
	"errors"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// namePrefix is the prefix of every group id and transactional id, so that prefixed ACLs can cover all imports.
	namePrefix = kafka.ImportPrefix
	// singleVersion is the position of a Writer, or of one file outside a page. pageVersion is that of a page.
	singleVersion = 1
	pageVersion   = 2
	// metadataBytes is the default offset.metadata.max.bytes.
	metadataBytes = 4096
)

// position is the progress that one consumer group stores. It is the group's committed offset, with the exported fields
// as its metadata (see docs/internals/format.md).
type position struct {
	row           int64 // the number of the last row that was sent or rejected; stored as the offset
	Version       int   `json:"version"`
	Records       int64 `json:"records"`
	Rejected      int64 `json:"rejected"`
	RejectedBytes int64 `json:"rejected_bytes"`
	Done          bool  `json:"done"`
	// Marked is how many of Records lie in the stored offset ranges (marks). It is less than Records if the import
	// began with a position without marks.
	Marked int64 `json:"marked,omitempty"`
	// State is the state that a Writer saves with each commit. It is split into chunks for storage, and MoreState is the
	// number of chunks stored in additional consumer groups.
	State     string `json:"state,omitempty"`
	MoreState int    `json:"more_state,omitempty"`
	From      string `json:"from,omitempty"` // see Stream.Source
	// The remaining fields are those of a page.
	Owner  string `json:"owner,omitempty"`
	Layout layout `json:"layout,omitempty"`
	Files  string `json:"files,omitempty"`
	Firsts string `json:"firsts,omitempty"` // apart from Files, so that 0.7 can read those
	// Origins and Superseded have these fields of the entries, and are apart from Files so that 0.8 can read those.
	Origins    string `json:"origins,omitempty"`
	Superseded uint64 `json:"superseded,omitempty"`
	storedMapping
}

func parsePosition(offset int64, metadata string, version int) (position, error) {
	at := position{row: offset}
	if err := json.Unmarshal([]byte(metadata), &at); err != nil || at.Version != version {
		return at, errors.New("its offset was committed by another program or a newer firn: --id NAME starts from the " +
			"first row")
	}
	return at, nil
}

// metadata encodes the position and the imported offset ranges m as offset commit metadata. texts[n] belongs to
// partition n; there is more than one text only if m needs several lists.
func (p position) metadata(m marks) []string {
	if texts := p.encode(m.lists(pageMarks)); len(texts[0]) <= metadataBytes {
		return texts
	}
	return p.encode(m.lists(1))
}

func (p position) encode(lists []markList) (texts []string) {
	p.Version = max(p.Version, singleVersion)
	for n, one := range lists {
		var document any = one
		if n == 0 {
			document = struct {
				position
				markList
			}{p, one}
		}
		text, _ := json.Marshal(document) // cannot fail for these types
		texts = append(texts, string(text))
	}
	return texts
}
