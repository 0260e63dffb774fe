package importer

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/table/rowfile"
)

const (
	// pageFiles is the number of files in a page. Their entries take up to 3.4 KB of metadataBytes.
	pageFiles = 60
	// pageBytes is the size of the files after which a run starts another page. It limits what must be sent again after a
	// loss within a page.
	pageBytes = 1 << 30
	// probedPages is how many numbers beyond the last known page are read. A listing of groups can miss those whose
	// coordinator is moving or offline, but a request for one of them fails or waits.
	probedPages = 16
)

// progress is how far one input has been imported.
type progress struct {
	row               int64  // the number of the last row that was sent or rejected
	sum               uint32 // the checksum of the rows up to it
	head              uint32 // the checksum of the first row, which finds a repaired file under another name
	first             uint32 // the textSum of the first row that became a record; 0 if it is unknown
	origin            origin // of the last record, if a sink has stored its offset
	records, rejected int64
	rejectedBytes     int64 // the size of the file of rejected rows
	// cut is true if the last row read was rejected. It may be the beginning of a row in a truncated file, so it counts
	// only in rejected, and is read again whenever the input is continued.
	cut  bool
	done bool
}

// reopened returns the progress from which the input is continued.
func (at progress) reopened() progress {
	if at.cut {
		at.rejected--
	}
	at.cut, at.done = false, false
	return at
}

// isPartial reports whether some records were sent, and a repaired file may have more.
func (at progress) isPartial() bool { return at.records > 0 && (!at.done || at.cut) }

// entry is the progress of one input in a page.
type entry struct {
	fingerprint
	progress
	format   string // empty until a row has been read
	user     *input // the input of this run that has the entry, or nil
	replaced bool   // this run has a newer snapshot at the entry's path, and removes the entry
	// superseded is true if an earlier run has found a new file at the entry's path, and succeeded if this run has.
	superseded, succeeded bool
}

// page is a ledger with the entries of several inputs. Only the run that its position names as the owner may write to
// it, or any run that is starting (see claim).
type page struct {
	*ledger
	entries []*entry
	layout  layout
	mapping storedMapping
	single  bool // the ledger is the version 1 position of one file
}

// users returns the inputs of this run that have an entry in the page.
func (g *page) users() (inputs []*input) {
	for _, e := range g.entries {
		if e.user != nil {
			inputs = append(inputs, e.user)
		}
	}
	return inputs
}

// withUsers returns the pages in which an input of this run has an entry.
func withUsers(pages []*page) []*page {
	return slices.DeleteFunc(slices.Clone(pages), func(g *page) bool { return g.users() == nil })
}

// prepare sets the ledger's next position from the entries. run owns the page as long as it has a file to finish there.
func (g *page) prepare(run string) *ledger {
	if g.single {
		at := g.entries[0].progress
		g.next = position{row: at.row, Records: at.records, Rejected: at.rejected, RejectedBytes: at.rejectedBytes,
			Done: at.done, Marked: g.committed.Marked + at.records - g.committed.Records}
		return g.ledger
	}
	next := position{Version: pageVersion, Layout: g.layout, Done: true, storedMapping: g.mapping}
	var files, firsts []byte
	for i, e := range g.entries {
		if e.succeeded || e.superseded && e.user == nil {
			next.Superseded |= 1 << i
		}
		if !e.done && e.user != nil {
			next.Owner = run
		}
		next.Records, next.Rejected, next.Done = next.Records+e.records, next.Rejected+e.rejected, next.Done && e.done
		files, firsts = e.append(files), binary.BigEndian.AppendUint32(firsts, e.first)
	}
	if slices.ContainsFunc(g.entries, func(e *entry) bool { return e.first != 0 }) {
		next.Firsts = base64.RawStdEncoding.EncodeToString(firsts)
	}
	next.Origins = encodeOrigins(g.entries)
	next.row, next.Marked, next.Files = next.Records, next.Records, base64.RawStdEncoding.EncodeToString(files)
	g.next = next
	return g.ledger
}

// The flags in the first byte of an entry.
const (
	entryDone = 1 << iota
	entryCut
	entryHasVariant
	entryHasRejected
	entryFormatShift = 4 // the remaining bits are an index into entryFormats
)

func entryFormats() [16]string {
	return [16]string{"", rowfile.CSV, rowfile.JSONLines, rowfile.JSON, rowfile.Parquet, rowfile.Avro, rowfile.Bytes}
}

func (e *entry) append(to []byte) []byte {
	formats := entryFormats()
	flags := byte(max(slices.Index(formats[:], e.format), 0)) << entryFormatShift
	for bit, set := range []bool{e.done, e.cut, e.variant != [4]byte{}, e.rejected > 0} {
		if set {
			flags |= 1 << bit
		}
	}
	to = append(append(append(to, flags), e.content[:]...), e.path[:]...)
	to = binary.BigEndian.AppendUint32(to, e.sum)
	if flags&entryHasVariant != 0 {
		to = append(to, e.variant[:]...)
	}
	to = binary.AppendUvarint(binary.AppendUvarint(to, uint64(e.records)), uint64(e.row-e.records))
	if flags&entryHasRejected != 0 {
		to = binary.AppendUvarint(binary.AppendUvarint(to, uint64(e.rejected)), uint64(e.rejectedBytes))
	}
	if e.isPartial() {
		to = binary.BigEndian.AppendUint32(to, e.head)
	}
	return to
}

var errInvalidPage = errors.New("its list of files is invalid: --id NAME starts from the first row")

func parseEntries(at position) (entries []*entry, err error) {
	rest, err := base64.RawStdEncoding.DecodeString(at.Files)
	firsts, firstsErr := base64.RawStdEncoding.DecodeString(at.Firsts)
	valid := err == nil && firstsErr == nil
	take := func(to []byte) {
		n := copy(to, rest)
		rest, valid = rest[n:], valid && n == len(to)
	}
	number := func() int64 {
		value, n := binary.Uvarint(rest)
		rest, valid = rest[max(n, 0):], valid && n > 0
		return int64(value)
	}
	for valid && len(rest) > 0 {
		flags := rest[0]
		e, sum := &entry{progress: progress{done: flags&entryDone != 0, cut: flags&entryCut != 0}}, [4]byte{}
		e.format, rest = entryFormats()[flags>>entryFormatShift], rest[1:]
		take(e.content[:])
		take(e.path[:])
		take(sum[:])
		if flags&entryHasVariant != 0 {
			take(e.variant[:])
		}
		e.sum, e.records = binary.BigEndian.Uint32(sum[:]), number()
		e.row = e.records + number()
		if flags&entryHasRejected != 0 {
			e.rejected, e.rejectedBytes = number(), number()
		}
		if e.isPartial() {
			take(sum[:])
			e.head = binary.BigEndian.Uint32(sum[:])
		}
		if len(firsts) >= 4 {
			e.first, firsts = binary.BigEndian.Uint32(firsts), firsts[4:]
		}
		e.superseded = at.Superseded&(1<<len(entries)) != 0
		entries = append(entries, e)
	}
	if !valid || !parseOrigins(at.Origins, entries) {
		return nil, errInvalidPage
	}
	return entries, nil
}

// encodeOrigins returns position.Origins. It has the origin of each entry, but only the highest of each partition.
func encodeOrigins(entries []*entry) string {
	highest := storedOrder([]*page{{entries: entries}})
	if len(highest) == 0 {
		return ""
	}
	var data []byte
	for _, e := range entries {
		if e.origin.end == 0 || e.origin.end < highest[e.origin.log] {
			data = append(data, 0)
		} else {
			data = binary.BigEndian.AppendUint32(binary.AppendUvarint(data, uint64(e.origin.end)), e.origin.log)
		}
	}
	return base64.RawStdEncoding.EncodeToString(data)
}

// parseOrigins reports whether text is valid.
func parseOrigins(text string, entries []*entry) bool {
	rest, err := base64.RawStdEncoding.DecodeString(text)
	for i := 0; i < len(entries) && len(rest) > 0; i++ {
		end, n := binary.Uvarint(rest)
		if n <= 0 || end > 0 && len(rest) < n+4 {
			return false
		}
		rest = rest[n:]
		if end > 0 {
			entries[i].origin, rest = origin{binary.BigEndian.Uint32(rest), int64(end)}, rest[4:]
		}
	}
	return err == nil
}

// topicPrefix begins the names of all pages of the topic, and scope those with this --id.
func (j *job) topicPrefix() string {
	return fmt.Sprintf("%s%x-", namePrefix, hashOf(j.topic.name, fmt.Sprintf("%x", j.topic.id[:]))[:6])
}

func (j *job) scope() string { return fmt.Sprintf("%s%x", j.topicPrefix(), hashOf(j.id)[:6]) }

func pageGroup(scope string, n int) string { return scope + "-" + strconv.Itoa(n) }

// listGroups returns the sorted names of the groups of all imports.
func (p *producer) listGroups() (names []string, err error) {
	err = p.ask("list the groups of earlier runs", func() error {
		listed, err := p.client.Admin.ListGroups(p.client.Ctx)
		if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
			return shards.Errs[0].Err
		}
		names = slices.DeleteFunc(listed.Groups(), func(name string) bool { return !strings.HasPrefix(name, namePrefix) })
		return err
	})
	return names, err
}

// readPages returns the pages of a scope by their number, including free numbers, of which there are some at the end.
// listed has the names of the groups that are known to exist.
func (p *producer) readPages(scope string, listed []string) (pages []*page, err error) {
	end := probedPages
	for _, name := range listed {
		if n, err := strconv.ParseUint(strings.TrimPrefix(name, scope+"-"), 10, 24); err == nil {
			end = max(end, int(n)+1+probedPages)
		}
	}
	for len(pages) < end {
		var groups []string
		for n := len(pages); n < end; n++ {
			groups = append(groups, pageGroup(scope, n))
		}
		more, err := p.readPagesOf(groups)
		if err != nil {
			return nil, err
		}
		for _, g := range more {
			pages = append(pages, g)
			if g.found {
				end = max(end, len(pages)+probedPages)
			}
		}
	}
	return pages, nil
}

// readPagesOf does not wait for open transactions, because a run that was killed leaves one. Only a page's owner can
// have one, and it is fenced before the page is relied on.
func (p *producer) readPagesOf(groups []string) ([]*page, error) {
	ledgers, err := p.readLedgers(p.client.Ctx, groups, pageVersion)
	if err != nil {
		return nil, err
	}
	pages := make([]*page, len(ledgers))
	for i, l := range ledgers {
		pages[i] = &page{ledger: l, layout: l.committed.Layout}
		if pages[i].entries, err = parseEntries(l.committed); err != nil {
			return nil, fmt.Errorf("read the position in group %s: %w", l.group, err)
		}
	}
	return pages, nil
}
