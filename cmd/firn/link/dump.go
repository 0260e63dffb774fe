package link

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/textfile"
)

const (
	// maxDumpLineBytes limits the length of a line in a dump. It is twice the largest batch of Kafka's metadata log.
	maxDumpLineBytes = 16 << 20

	setRecord    = "USER_SCRAM_CREDENTIAL_RECORD"
	removeRecord = "REMOVE_" + setRecord
	dumpAdvice   = "use the unedited output of `kafka-dump-log.sh --cluster-metadata-decoder` for all .checkpoint and " +
		".log files in __cluster_metadata-0"
)

// dumpedFile is the part of kafka-dump-log's output that shows one snapshot or segment of the metadata log.
type dumpedFile struct {
	snapshot   bool
	start, end int64 // the range of metadata log offsets that the file covers
	records    []scramRecord
	announced  int64 // end offset according to the last batch header; a log segment that stops before it is truncated
	footer     bool  // the snapshot's footer was seen
}

// errTruncated reports a truncated dump. Truncation between two batches of the log cannot be detected, because a dump
// has no end marker.
var errTruncated = errors.New("it is truncated")

func (f *dumpedFile) complete() bool { return f.footer || !f.snapshot && f.end >= f.announced }

type scramRecord struct {
	Type string
	Data struct {
		Name                       string
		Mechanism                  access.Mechanism
		Salt, StoredKey, ServerKey string
		Iterations                 int32
	}
	offset int64
}

// readDump returns the SCRAM credentials that are current at the end of a dump of Kafka's metadata log. Its errors
// never quote the dump, which contains secrets.
func readDump(in io.Reader) ([]view.LinkCredential, error) {
	files, err := scanDump(in)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, dumpAdvice)
	}
	current, err := replay(files)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, dumpAdvice)
	}
	if len(current) == 0 {
		return nil, errors.New("it has no SCRAM users: " + dumpAdvice)
	}
	var credentials []view.LinkCredential
	for id, r := range current {
		credentials = append(credentials, view.LinkCredential{
			User: id.User, Mechanism: id.Mechanism.String(), Iterations: r.Data.Iterations, Salt: r.Data.Salt,
			StoredKey: r.Data.StoredKey, ServerKey: r.Data.ServerKey,
		})
	}
	slices.SortFunc(credentials, func(a, b view.LinkCredential) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Mechanism, b.Mechanism))
	})
	return credentials, nil
}

func scanDump(in io.Reader) ([]*dumpedFile, error) {
	start := regexp.MustCompile(`^\s*(?:(Snapshot end|Log starting|Starting|\|) offset: (\d{1,18})\b|KRaft bootstrap)`)
	file := &dumpedFile{} // collects records that precede any file header, as in a dump filtered down to its SCRAM records
	files := []*dumpedFile{file}
	lines := bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(nil, maxDumpLineBytes)
	lines.Split(scanWholeLines)
	batch := regexp.MustCompile(`^\s*baseOffset: \d+ lastOffset: (\d{1,18}) `)
	heading := regexp.MustCompile(`^Dumping .*\.(?:log|checkpoint)\s*$`)
	named := false // true between a "Dumping FILE" heading and the line with that file's offset
	for number := 1; lines.Scan(); number++ {
		text := lines.Bytes()
		match := start.FindSubmatch(text)
		if match == nil {
			if bytes.IndexByte(text, 0) >= 0 {
				return nil, errors.New("it is a binary file, or UTF-16 without a byte order mark: save the dump as UTF-8")
			}
			if bytes.Contains(text, []byte(setRecord)) {
				return nil, fmt.Errorf("line %d has a SCRAM record without its offset", number)
			}
			if header := batch.FindSubmatch(text); header != nil {
				last, _ := strconv.ParseInt(string(header[1]), 10, 64)
				file.announced = last + 1
			}
			named = named || heading.Match(text)
			continue
		}
		named = false
		offset, _ := strconv.ParseInt(string(match[2]), 10, 64) // 0 for the bootstrap snapshot
		switch string(match[1]) {
		case "|":
			if err := file.add(offset, text); err != nil {
				return nil, fmt.Errorf("line %d %w", number, err)
			}
			continue
		case "Snapshot end", "":
			file = &dumpedFile{snapshot: true, end: offset}
		default:
			file = &dumpedFile{start: offset, end: offset}
		}
		files = append(files, file)
	}
	if lines.Err() == nil && (named || slices.ContainsFunc(files, func(f *dumpedFile) bool { return !f.complete() })) {
		return nil, errTruncated
	}
	return files, lines.Err()
}

// scanWholeLines is like bufio.ScanLines, but returns errTruncated if the last line of text has no newline and does not
// end with a complete JSON object.
func scanWholeLines(data []byte, atEOF bool) (int, []byte, error) {
	if atEOF && bytes.IndexByte(data, '\n') < 0 && bytes.IndexByte(data, 0) < 0 && len(bytes.TrimSpace(data)) > 0 {
		if at := bytes.IndexByte(data, '{'); at < 0 || !json.Valid(data[at:]) {
			return 0, nil, errTruncated
		}
	}
	return bufio.ScanLines(data, atEOF)
}

// add parses the dump line of one metadata record.
func (f *dumpedFile) add(offset int64, text []byte) error {
	if !f.snapshot {
		if offset < f.end {
			return errors.New("is out of order")
		}
		f.end = offset + 1
	}
	f.footer = bytes.Contains(text, []byte(" SnapshotFooter"))
	_, payload, _ := bytes.Cut(text, []byte(" payload: "))
	if !bytes.Contains(text, []byte(setRecord)) {
		return nil
	}
	r := scramRecord{offset: offset}
	switch {
	case json.Unmarshal(payload, &r) != nil:
		return errors.New("has an incomplete SCRAM record")
	case r.Type != setRecord && r.Type != removeRecord:
		return nil
	case !utf8.Valid(payload) || bytes.ContainsRune(payload, '?'):
		// In an ASCII locale, Java prints non-ASCII characters as ?
		return errors.New("has a user name that was not saved as UTF-8 (set LC_ALL=C.UTF-8, or write a real ? as \\u003f)")
	}
	f.records = append(f.records, r)
	return nil
}

// replay applies the latest snapshot and then the log after it, and returns the resulting credentials. The files may be
// in any order.
func replay(files []*dumpedFile) (map[access.CredentialID]scramRecord, error) {
	base := &dumpedFile{}
	for _, file := range files {
		if file.snapshot && file.end >= base.end {
			base = file
		}
	}
	needed := max(base.end, 1) // at least 1, or a missing log would seem to continue the bootstrap snapshot
	continues := func(f *dumpedFile) bool { return !f.snapshot && f.end >= needed }
	if base.snapshot && !slices.ContainsFunc(files, continues) {
		return nil, fmt.Errorf("%w, or lacks the log after its snapshot", errTruncated)
	}
	slices.SortStableFunc(files, func(a, b *dumpedFile) int { return cmp.Compare(a.start, b.start) })
	history, end := base.records, base.end
	for _, file := range files {
		if file.snapshot {
			continue
		}
		if file.start > end {
			return nil, fmt.Errorf("it lacks %s of the metadata log", offsets(end, file.start))
		}
		history = append(history, slices.DeleteFunc(file.records, func(r scramRecord) bool { return r.offset < end })...)
		end = max(end, file.end)
	}
	current := map[access.CredentialID]scramRecord{}
	for _, r := range history {
		id := access.CredentialID{User: r.Data.Name, Mechanism: r.Data.Mechanism}
		current[id] = r
		if r.Type == removeRecord {
			delete(current, id)
		}
	}
	return current, nil
}
