package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// sinkFile is a file that an S3 sink has written.
type sinkFile struct {
	topic                 string // empty if the name has neither a topic, nor a partition, nor an offset
	partition             int32
	offset                int64 // of the first record, or in some layouts of the last
	room                  int64 // the most records that the offset of its neighbour allows, or unknownRoom
	values, keys, headers *file // each may be nil
	tombstones            bool  // it has the keys of tombstones, and no values
}

// useSink joins each file of values with those of its keys and headers, and sorts them by partition and offset.
func (j *job) useSink(ctx context.Context, sink *rowfile.SinkLayout) (err error) {
	j.found, j.reading.Sink = layout(sink.Name), sink
	if len(j.singles) > 0 {
		return errors.New("an earlier release has begun to import these files as plain rows: pass --layout plain " +
			"to continue, or import them into a new topic")
	}
	if j.found == connectLayout && j.reading.SinkRows == rowfile.Envelopes {
		return errors.New("--sink-rows envelopes does not apply to the files of Confluent's sink, which have only values")
	}
	_, _, evidence := j.likeliestSink([]*rowfile.SinkLayout{sink})
	other, in, most := j.likeliestSink(j.sinkLayouts())
	if evidence == rowfile.NoEvidence && most >= rowfile.Likely {
		return fmt.Errorf("%s is named like a file of the S3 sink of %s: pass --layout %s", in.name, other.Maker, other.Name)
	}
	named := evidence != rowfile.NoEvidence || !sink.AnyName
	if j.inputs, err = groupSinkFiles(sink, j.inputs, named); err != nil || !named {
		return err
	}
	slices.SortStableFunc(j.inputs, func(a, b *input) int {
		return cmp.Or(cmp.Compare(a.sink.partition, b.sink.partition), cmp.Compare(a.sink.offset, b.sink.offset))
	})
	measureRoom(j.inputs, sink.LastOffset)
	findTombstones(j.inputs)
	if err := checkCompanions(j.inputs); err != nil || j.force || j.found != connectLayout {
		return err
	}
	return j.checkOmitted(ctx)
}

func groupSinkFiles(sink *rowfile.SinkLayout, files []*input, named bool) (inputs []*input, err error) {
	byStem := map[string]*input{}
	for _, one := range files {
		name, ok := rowfile.SinkName{Partition: records.AnyPartition}, len(one.files) == 1
		if ok && named {
			name, ok = sink.Parse(one.files[0].Path())
		}
		if !ok {
			return nil, fmt.Errorf("%s: it is not named like a file of the S3 sink of %s (%s). Leave it out with a "+
				"pattern, or pass --layout plain to take all rows as values", one.name, sink.Maker, sink.Naming)
		}
		stem := strings.TrimSuffix(one.files[0].Path(), name.Suffix)
		in := byStem[stem]
		if in == nil {
			in = &input{name: one.name, argument: one.argument}
			in.sink = &sinkFile{topic: name.Topic, partition: name.Partition, offset: name.Offset, room: unknownRoom}
			variant := filepath.Base(stem) // two files of a sink may well have the same content
			if named && layout(sink.Name) != connectLayout {
				variant = fmt.Sprintf("%d+%d", name.Partition, name.Offset)
			}
			copy(in.variant[:], hashOf(variant))
			inputs, byStem[stem] = append(inputs, in), in
		}
		if first := inputs[0]; first.sink.topic != in.sink.topic {
			return nil, fmt.Errorf("the files are of several topics, such as %s (%s) and %s (%s): import the files of "+
				"one topic at a time", first.sink.topic, first.name, in.sink.topic, in.name)
		}
		if one.size() == 0 && slices.Contains([]string{".gz", ".snappy", ".avro", ".parquet"}, filepath.Ext(one.name)) {
			return nil, fmt.Errorf("%s: the file is truncated: it has no bytes", one.name)
		}
		if err := in.addSinkFile(one, name.Part); err != nil {
			return nil, err
		}
	}
	return inputs, nil
}

// findTombstones marks the sorted inputs in which Confluent's sink stores the keys of tombstones. Their directory is
// named tombstone, or by a setting. Then it has no values, and lies beside the partitioner's with an unlike name.
func findTombstones(inputs []*input) {
	filled, above := map[string]bool{}, map[string]bool{}
	taken := map[[2]int64]bool{}
	for _, in := range inputs {
		if f := in.sink; f.values != nil {
			folder := filepath.Dir(f.values.Path())
			filled[folder], taken[[2]int64{int64(f.partition), f.offset}] = true, true
			for ; !above[folder]; folder = filepath.Dir(folder) {
				above[folder] = true
			}
		}
	}
	for _, in := range inputs {
		if f := in.sink; f.values == nil && f.keys != nil {
			folder := filepath.Dir(f.keys.Path())
			name := filepath.Base(folder)
			f.tombstones = name == "tombstone" || !filled[folder] && above[filepath.Dir(folder)] &&
				!strings.ContainsAny(name, "=0123456789") && !taken[[2]int64{int64(f.partition), f.offset}]
		}
	}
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
		if in.sink.values == nil && !in.sink.tombstones {
			return fmt.Errorf("%s: the file with its values is missing: add it, or leave this file out. "+
				"If it has the keys of tombstones, name its directory tombstone", in.name)
		}
		if in.sink.values == nil {
			continue
		}
		before := cmp.Or(last, in)
		last = in
		if before.sink.partition == in.sink.partition &&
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
	for _, in := range []*input{j.inputs[0], j.inputs[len(j.inputs)-1]} {
		name, _ := j.reading.Sink.Parse(in.name)
		pattern, argument := strings.TrimSuffix(in.name, name.Suffix)+".*", j.arguments[in.argument]
		argument, options, hasOptions := strings.Cut(argument, "?")
		if argument != in.name && !strings.ContainsAny(argument, "*[") && (in.remote() || !hasOptions) {
			continue // a whole directory
		}
		if in.remote() && hasOptions {
			pattern += "?" + options
		}
		beside, _, _ := j.finder.Find(ctx, pattern) // the right to read an object need not include listing
		for _, f := range beside {
			name, _ := j.reading.Sink.Parse(f.Name)
			if name.Part == ".keys" && in.sink.keys == nil || name.Part == ".headers" && in.sink.headers == nil {
				return fmt.Errorf("the arguments leave out %s, which belongs to %s: name the directory instead, or pass --force "+
					"to import the records without such files", f.Name, in.name)
			}
		}
	}
	return nil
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
