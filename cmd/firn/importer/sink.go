package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// sinkFile is a file that Kafka Connect's S3 sink has written: TOPIC+PARTITION+OFFSET.EXT.
type sinkFile struct {
	topic                 string
	partition             int32
	offset                int64 // of the first record
	values, keys, headers *file // each may be nil; a file of tombstones has no values
}

// sinkNames parses the names of a sink's files.
type sinkNames struct{ pattern *regexp.Regexp }

func newSinkNames() sinkNames {
	return sinkNames{regexp.MustCompile(`^([A-Za-z0-9._-]+)\+(\d{1,6})\+(\d{1,19})(\.keys|\.headers)?(\..*)?$`)}
}

func (n sinkNames) parts(in *input) []string {
	if base := filepath.Base(in.name); len(in.files) == 1 && strings.Contains(base, "+") {
		return n.pattern.FindStringSubmatch(base)
	}
	return nil
}

// detect reports whether the name shows that a sink has written the file. The sink's extension and the ten digits of
// its offsets can be configured, so one of them suffices, unless the partition looks like a year.
func (n sinkNames) detect(in *input) bool {
	parts := n.parts(in)
	return parts != nil && (len(parts[3]) >= 10 || len(parts[2]) < 4 &&
		slices.Contains([]string{".json", ".avro", ".parquet", ".bin"}, strings.TrimSuffix(parts[5], ".gz")))
}

// group joins each file of values with those of its keys and headers, and sorts them by partition and offset.
func (n sinkNames) group(files []*input) ([]*input, error) {
	var inputs []*input
	byStem := map[string]*input{}
	for _, one := range files {
		parts := n.parts(one)
		if parts == nil {
			return nil, fmt.Errorf("%s: it is not named like a file of Kafka Connect's S3 sink (TOPIC+PARTITION+OFFSET.EXT). "+
				"Leave it out with a pattern such as 'DIR/**/*+*+*', or pass --layout plain to take all rows as values", one.name)
		}
		partition, _ := strconv.ParseInt(parts[2], 10, 32)
		offset, _ := strconv.ParseInt(parts[3], 10, 64)
		stem := strings.TrimSuffix(one.files[0].Path(), parts[4]+parts[5])
		in := byStem[stem]
		if in == nil {
			in = &input{name: one.name, argument: one.argument}
			in.sink = &sinkFile{topic: parts[1], partition: int32(partition), offset: offset}
			copy(in.variant[:], hashOf(filepath.Base(stem))) // two files of a sink may well have the same content
			inputs, byStem[stem] = append(inputs, in), in
		}
		if first := inputs[0]; first.sink.topic != in.sink.topic {
			return nil, fmt.Errorf("the files are of several topics, such as %s (%s) and %s (%s): import the directory of "+
				"one topic at a time", first.sink.topic, first.name, in.sink.topic, in.name)
		}
		if one.size() == 0 && slices.Contains([]string{".gz", ".avro", ".parquet"}, filepath.Ext(one.name)) {
			return nil, fmt.Errorf("%s: the file is truncated: it has no bytes", one.name)
		}
		if err := in.addSinkFile(one, parts[4]); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(inputs, func(a, b *input) int {
		return cmp.Or(cmp.Compare(a.sink.partition, b.sink.partition), cmp.Compare(a.sink.offset, b.sink.offset))
	})
	return inputs, checkCompanions(inputs)
}

// addSinkFile adds a file whose name has the given kind: .keys, .headers, or none for values.
func (in *input) addSinkFile(one *input, kind string) error {
	slot := &in.sink.values
	switch kind {
	case ".keys":
		slot = &in.sink.keys
	case ".headers":
		slot = &in.sink.headers
	}
	if kind == "" || kind == ".keys" && in.sink.values == nil {
		in.name, in.path = one.name, one.path
	}
	if *slot != nil {
		return fmt.Errorf("%s and %s have the same offset in the same directory: remove one of them", (*slot).Name, one.name)
	}
	if *slot, in.files = one.files[0], append(in.files, one.files[0]); len(in.files) == 1 {
		in.content = one.content
	} else {
		copy(in.content[:], hashOf(string(in.content[:]), string(one.content[:])))
	}
	return nil
}

// checkCompanions fails if a file seems to be missing from sorted inputs, as in an incomplete copy.
func checkCompanions(inputs []*input) error {
	var last *input
	for _, in := range inputs {
		if in.sink.values == nil && !in.hasTombstones() {
			return fmt.Errorf("%s: the file with its values is missing: add it, or leave this file out", in.name)
		}
		if in.sink.values == nil {
			continue
		}
		before := cmp.Or(last, in)
		if last = in; before.sink.partition == in.sink.partition &&
			(before.sink.keys != nil && in.sink.keys == nil || before.sink.headers != nil && in.sink.headers == nil) {
			return fmt.Errorf("%s: it lacks a .keys or .headers file that %s has. If the sink is still uploading, repeat the "+
				"command later. If its settings have changed, import the older and the newer files with separate commands",
				in.name, before.name)
		}
	}
	return nil
}

// checkOmitted fails if the arguments leave out the keys or headers of the first or the last file, as *.json.gz may.
func (j *job) checkOmitted(ctx context.Context) error {
	names := newSinkNames()
	for _, in := range []*input{j.inputs[0], j.inputs[len(j.inputs)-1]} {
		parts := names.pattern.FindStringSubmatch(filepath.Base(in.name))
		pattern, argument := strings.TrimSuffix(in.name, parts[4]+parts[5])+".*", j.arguments[in.argument]
		argument, options, hasOptions := strings.Cut(argument, "?")
		if argument != in.name && !strings.ContainsAny(argument, "*[") && (in.remote() || !hasOptions) {
			continue // a whole directory
		}
		if in.remote() && hasOptions {
			pattern += "?" + options
		}
		beside, _, _ := j.finder.Find(ctx, pattern) // the right to read an object need not include listing
		for _, f := range beside {
			parts := names.pattern.FindStringSubmatch(filepath.Base(f.Name))
			if parts != nil && (parts[4] == ".keys" && in.sink.keys == nil || parts[4] == ".headers" && in.sink.headers == nil) {
				return fmt.Errorf("the arguments leave out %s, which belongs to %s: name the directory instead, or pass --force "+
					"to import the records without such files", f.Name, in.name)
			}
		}
	}
	return nil
}

// hasTombstones reports whether the input is one of the files in which the sink stores the keys of tombstones.
func (in *input) hasTombstones() bool {
	return in.sink.values == nil && in.sink.keys != nil && filepath.Base(filepath.Dir(in.sink.keys.Path())) == "tombstone"
}

// namedContent lets package rowfile take a file's format from its name.
type namedContent struct {
	archive.Content
	name string
}

func (c namedContent) Name() string { return c.name }

func (in *input) openSink(ctx context.Context, options rowfile.Options) (*rowfile.Reader, error) {
	var sources [3]io.Reader
	for i, f := range []*file{in.sink.values, in.sink.keys, in.sink.headers} {
		if f == nil {
			continue
		}
		content, err := in.source(ctx, f)
		if err != nil {
			return nil, err
		}
		sources[i] = namedContent{content, filepath.Base(f.Name)}
	}
	return rowfile.OpenSink(sources[0], sources[1], sources[2], filepath.Base(in.name), options)
}

// warnOfOverlap warns once if a file of a sink has more rows than there are offsets before the next one.
func (j *job) warnOfOverlap() {
	for i := 1; i < len(j.inputs) && j.found == connectLayout; i++ {
		before, in := j.inputs[i-1], j.inputs[i]
		if before.sink.partition == in.sink.partition && in.twin == nil &&
			before.sink.offset+before.committed.records+before.committed.rejected > in.sink.offset {
			warning := fmt.Sprintf("warning: the offsets of %s and %s overlap, as with a partitioner by field or a file that "+
				"the sink wrote twice, so records of partition %d may be out of order or repeated", before.name, in.name,
				in.sink.partition)
			j.note(warning)
			in.notes = append(in.notes, warning)
			return
		}
	}
}
