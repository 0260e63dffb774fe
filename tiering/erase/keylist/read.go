package keylist

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/textfile"
)

// Format specifies how the lines of an input file are interpreted. It is Offsets or a records.KeyEncoding.
type Format string

// The usual input formats.
const (
	Text    Format = "text" // a key in UTF-8; surrounding spaces are part of the key
	Hex     Format = "hex"
	Base64  Format = "base64"  // standard or URL-safe, with or without padding
	Offsets Format = "offsets" // partition:offset
)

// maxLineBytes limits the length of an input line. It fits the hexadecimal form of a key of just under 1 MiB.
const maxLineBytes = 2 << 20

// Proof links a receipt to a file. Digest is the SHA-256 of the text of Salt followed by the file's bytes. Only the
// caller keeps Salt, so the receipt does not help to guess the keys.
type Proof struct{ Salt, Digest string }

// Alias returns the alternative encodings in which the topic's exported table stores the given keys.
type Alias func(keys [][]byte) ([][]byte, error)

// aliasBatchBytes is the total size at which the collected keys are passed to an Alias.
const aliasBatchBytes = 256 << 10

// aliasBatch collects the keys for the next call of an Alias.
type aliasBatch struct {
	alias Alias
	keys  [][]byte
	bytes int
}

func (b *aliasBatch) add(l *List, key []byte) error {
	if b.alias == nil {
		return nil
	}
	if b.keys, b.bytes = append(b.keys, bytes.Clone(key)), b.bytes+len(key); b.bytes < aliasBatchBytes {
		return nil
	}
	return b.flush(l)
}

func (b *aliasBatch) flush(l *List) error {
	if len(b.keys) == 0 {
		return nil
	}
	forms, err := b.alias(b.keys)
	b.keys, b.bytes = nil, 0
	if len(l.aliases)+len(forms) > MaxEntries {
		return fmt.Errorf("the keys have more than %d forms in the topic's table: split the file", MaxEntries)
	}
	for _, form := range forms {
		l.aliases = append(l.aliases, l.hash(form))
	}
	return err
}

// Read reads one key or offset from each line that is not empty. It accepts byte order marks, UTF-16 and CRLF.
// alias may be nil.
func Read(in io.Reader, format Format, alias Alias) (*List, Proof, error) {
	return Reread(in, format, alias, newSalt(format))
}

func newSalt(format Format) string { return kafka.NewUUID().Hex() + saltSuffix(format) }

// saltSuffix returns the suffix that adds the format to the salt, and so to the digest. The same file yields different
// keys when it is read in a different format.
func saltSuffix(format Format) string {
	if format == Text {
		return ""
	}
	return "-" + string(format)
}

// Reread is like Read, but uses the salt of an earlier Proof. It reproduces that Proof's digest only for the same file
// and format.
func Reread(in io.Reader, format Format, alias Alias, salt string) (*List, Proof, error) {
	return read(&List{byOffset: format == Offsets}, in, format, alias, salt)
}

func read(l *List, in io.Reader, format Format, alias Alias, salt string) (*List, Proof, error) {
	if err := records.KeyEncoding(format).Check(); err != nil && format != Offsets {
		return nil, Proof{}, err
	}
	if digits := 2 * saltBytes; len(salt) < digits || salt[digits:] != saltSuffix(format) {
		return nil, Proof{}, errors.New("the salt is incomplete or for another format: use the salt and flags of the order")
	}
	l.salt = kafka.NewUUID()
	digest := sha256.New()
	digest.Write([]byte(salt))
	lines := bufio.NewScanner(textfile.NewReader(io.TeeReader(in, digest)))
	lines.Buffer(nil, maxLineBytes)
	number, batch := 1, &aliasBatch{alias: alias}
	for ; lines.Scan(); number++ {
		if err := l.add(lines.Bytes(), format, batch); err != nil {
			return nil, Proof{}, fmt.Errorf("line %d: %w", number, err)
		}
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return nil, Proof{}, fmt.Errorf("line %d is longer than %d bytes: put one key on each line", number, maxLineBytes)
	case err != nil:
		return nil, Proof{}, err
	case len(l.entries) == 0:
		return nil, Proof{}, errors.New("the file is empty: put one key or offset on each line")
	}
	if err := batch.flush(l); err != nil {
		return nil, Proof{}, err
	}
	l.sort()
	return l, Proof{Salt: salt, Digest: hex.EncodeToString(digest.Sum(nil))}, nil
}

func (l *List) sort() {
	slices.SortFunc(l.entries, compare)
	slices.SortFunc(l.aliases, compare)
	l.entries, l.aliases = slices.Compact(l.entries), slices.Compact(l.aliases)
	l.index()
}

func (l *List) add(line []byte, format Format, batch *aliasBatch) error {
	line = bytes.TrimPrefix(line, []byte("\ufeff")) // concatenated files may each have a byte order mark
	if format != Text {
		line = bytes.TrimSpace(line)
	}
	switch {
	case len(line) == 0:
		return nil
	case len(l.entries) == MaxEntries:
		return fmt.Errorf("one erasure takes at most %d keys or offsets: split the file", MaxEntries)
	case bytes.IndexByte(line, 0) >= 0 || !utf8.Valid(line):
		return errors.New("the text is not UTF-8: save the file as UTF-8, and use --key-encoding hex for binary keys")
	case bytes.IndexByte(line, '\r') >= 0:
		return errors.New("a carriage return is inside the line: end lines with LF or CRLF, or use --key-encoding hex")
	case bytes.ContainsRune(line, utf8.RuneError):
		return errors.New("the text has U+FFFD, a sign of a wrong encoding: save it again, or use --key-encoding hex")
	case len(bytes.TrimSpace(line)) == 0:
		return errors.New("the line has only white space: remove it, or use --key-encoding hex for such a key")
	case format == Text && len(bytes.TrimFunc(line, isPadding)) < len(line):
		l.padded++
	}
	parsed, err := l.parse(line, format, batch)
	l.entries = append(l.entries, parsed)
	return err
}

func isPadding(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(` "',;`, r) }

// Notes returns user-facing warnings about suspicious lines in the file that the list was read from.
func (l *List) Notes() []string {
	if l.padded == 0 {
		return nil
	}
	return []string{l.reword(fmt.Sprintf("Lines that start or end with a space, quote, separator or invisible "+
		"character: %d. That character is part of the key, so records without it are not erased.", l.padded))}
}

// parse converts a line to an entry. It hides the decoders' errors, because they would quote the key.
func (l *List) parse(line []byte, format Format, batch *aliasBatch) (_ entry, err error) {
	if format == Offsets {
		left, right, _ := strings.Cut(string(line), ":")
		partition, leftErr := strconv.ParseUint(strings.TrimSpace(left), 10, 31)
		offset, rightErr := strconv.ParseUint(strings.TrimSpace(right), 10, 63)
		if leftErr != nil || rightErr != nil {
			return entry{}, errors.New("expected partition:offset, such as 0:1234")
		}
		return entry{partition, offset}, nil
	}
	if format != Text {
		line, err = records.KeyEncoding(format).Parse(line)
	}
	if err != nil || len(line) == 0 {
		return entry{}, fmt.Errorf("the key is not valid %s: check --key-encoding", format)
	}
	if l.content != nil {
		return l.addValue(line), nil
	}
	return l.hash(line), batch.add(l, line)
}
