package rowfile

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// Evidence is how strongly a file's name suggests that a sink has written it.
type Evidence int

// The values of Evidence, in ascending order.
const (
	NoEvidence Evidence = iota
	Possible            // ordinary files often have such names
	Likely              // ordinary files rarely have such names
	Certain
)

// SinkLayout describes the files of one S3 sink for Kafka Connect.
type SinkLayout struct {
	Name, Maker string
	Naming      string // the default path of a file, for messages
	LastOffset  bool   // a name has the offset of the file's last record instead of its first
	AnyName     bool   // the sink can be set to names without a partition and an offset

	paths    []sinkPath // the first that matches applies
	rival    []sinkPath // these replace paths if all files match one; a single path can match both
	envelope *envelope  // nil if rows are always bare values
	// texts has the format of a text by its extension. The key "" is for all others; without it, the content decides.
	texts map[string]string
}

// sinkPath is a pattern for the last elements of a path, with the groups topic, partition, offset, part and extension.
type sinkPath struct {
	evidence Evidence
	elements int
	pattern  *regexp.Regexp
	unlike   *regexp.Regexp // paths that match this too are no evidence; may be nil
}

// SinkLayouts returns the known layouts.
func SinkLayouts() []*SinkLayout {
	const (
		topic     = `(?P<topic>[A-Za-z0-9._-]+)`
		extension = `(?P<extension>\..*)?$`
		// Confluent's sink has settings for both delimiters, the digits of the offset and the extension of bytes.
		prefix, delimiter = `^(?:.*=\d+\D)?` + topic, `[^A-Za-z0-9/]`
		part              = `(?P<part>\.keys|\.headers)?`
		usual             = part + `(?P<extension>(?:\.\w+)??\.(?:json|avro|parquet|bin)(?:\.gz)?)$`
		small             = `0|[1-9]\d{0,2}|000\d{1,9}` // a partition that is no year or month
		plain             = `0|[1-9]\d{0,18}`
		day               = `-20[1-9]\d(?:0[1-9]|1[0-2])[0-3]\d(?:[0-2]\d)?` // with or without an hour
		// Lenses names compressed JSON .gz, without .json.
		lenses = `(?:[_-][^./]*)?(?P<extension>\.(?:json|avro|parquet|text|bytes|csv)(?:\.gz)?|\.gz)$`
	)
	path := func(evidence Evidence, unlike *regexp.Regexp, start, between, partition, offset, end string) sinkPath {
		pattern := start + between + `(?P<partition>` + partition + `)` + between + `(?P<offset>` + offset + `)` + end
		slashes := strings.Count(pattern, "/") - strings.Count(pattern, "/]") // those in a class separate nothing
		return sinkPath{evidence, slashes + 1, regexp.MustCompile(pattern), unlike}
	}
	// The files of Flink, and names with a date.
	dated := regexp.MustCompile(`^part-|(?:^|\D)(?:19|20)\d\d-?(?:0?[1-9]|1[0-2])(?:\d\d)?-\d|` +
		`-(?:[1-9]|[12]\d|3[01])-(?:19|20)\d\d(?:\.|$)`)
	inYear := regexp.MustCompile(`^\d+/`)
	return []*SinkLayout{{
		Name: "connect", Maker: "Confluent", Naming: "TOPIC+PARTITION+OFFSET.EXT",
		paths: []sinkPath{
			path(Certain, nil, prefix, `\+`, `\d{1,6}`, `\d{10,19}`, part+extension),
			path(Certain, nil, prefix, `\+`, `\d{1,3}`, `\d{1,19}`, usual),
			path(Certain, nil, prefix, delimiter, `0|[1-9]\d{0,2}`, `0\d{9}`, usual),
			path(Certain, dated, `^partition=\d+/`+topic, delimiter, `0|[1-9]\d{0,2}`, plain, usual),
			path(NoEvidence, nil, prefix, delimiter, `\d{1,6}`, `\d{1,19}`, part+extension),
		},
		texts: map[string]string{".json": JSONLines, ".jsonl": JSONLines, ".ndjson": JSONLines, "": Bytes},
	}, {
		Name: "aiven", Maker: "Aiven", Naming: "TOPIC-PARTITION-OFFSET", AnyName: true,
		paths: []sinkPath{
			path(Certain, nil, `^`+topic, `-`, small, `0\d{19}`, extension),
			path(Likely, dated, `^`+topic, `-`, small, plain, `(?P<extension>\.gz|\.snappy|\.zst)?$`),
			path(Possible, dated, `^`+topic, `-`, small, plain, extension),
			path(NoEvidence, nil, `^`+topic, `-`, `\d{1,6}`, `\d{1,20}`, extension),
		},
		rival: []sinkPath{
			path(Likely, dated, `^`+topic, `-`, small, `\d{1,20}`, day+`(?P<extension>\.gz|\.snappy|\.zst)?$`),
			path(Possible, dated, `^`+topic, `-`, `\d{1,10}`, `\d{1,20}`, day+extension),
		},
		envelope: &envelope{
			members: []string{"key", "value", "headers", "offset", "timestamp"},
			needs: [][]string{{"value", "offset", "key"}, {"value", "offset", "timestamp"}, {"value", "offset", "headers"},
				{"value", "key", "headers"}},
			offset: "offset", timestamp: "timestamp", valueAlone: true,
		},
	}, {
		Name: "lenses", Maker: "Lenses", Naming: "TOPIC/PARTITION/OFFSET.EXT", LastOffset: true, AnyName: true,
		paths: []sinkPath{
			path(Certain, inYear, `^`+topic, `/`, small, `0\d{11}`, lenses),
			path(Likely, inYear, `^`+topic, `/`, small, plain, `_\d{13}_\d{13}`+lenses),
			path(Possible, inYear, `^`+topic, `/`, small, `\d{1,19}`, lenses),
			{Certain, 1, regexp.MustCompile(`^` + topic + `\((?P<partition>\d+)_(?P<offset>\d{1,19})\)` + lenses), nil},
			path(NoEvidence, nil, `^`+topic, `/`, `\d{1,6}`, `\d{1,19}`, lenses),
		},
		envelope: &envelope{
			members: []string{"key", "value", "headers", "metadata", "keyIsArray", "valueIsArray"},
			needs: [][]string{{"metadata.offset", "metadata.partition"}, {"key", "value", "headers"},
				{"key", "keyIsArray"}, {"value", "valueIsArray"}},
			offset: "metadata.offset", timestamp: "metadata.timestamp", partition: "metadata.partition", topic: "metadata.topic",
			keyInBase64: "keyIsArray", valueInBase64: "valueIsArray",
		},
		texts: map[string]string{".text": Bytes, ".bytes": wholeFile, ".csv": CSV, "": JSONLines},
	}}
}

// SinkName is what the path of a sink's file says.
type SinkName struct {
	Evidence  Evidence
	Topic     string
	Partition int32
	Offset    int64
	Part      string // .keys or .headers; empty for values
	Suffix    string // Part and the extension
}

// Fitting returns the variant of the layout that has written all the given paths.
func (l *SinkLayout) Fitting(paths []string) *SinkLayout {
	variant := *l
	variant.paths = l.rival
	for _, path := range paths {
		if _, ok := variant.Parse(path); !ok {
			return l
		}
	}
	return &variant
}

// Parse reports whether a path is one that the sink can write.
func (l *SinkLayout) Parse(path string) (name SinkName, ok bool) {
	path = filepath.ToSlash(path)
	for _, p := range l.paths {
		start := len(path)
		for range p.elements {
			start = max(strings.LastIndexByte(path[:start], '/'), 0)
		}
		end := strings.TrimPrefix(path[start:], "/")
		groups := p.pattern.FindStringSubmatch(end)
		if groups == nil {
			continue
		}
		group := func(name string) string {
			if at := p.pattern.SubexpIndex(name); at >= 0 {
				return groups[at]
			}
			return ""
		}
		partition, err := strconv.ParseInt(group("partition"), 10, 32)
		name = SinkName{Topic: group("topic"), Partition: int32(partition), Part: group("part")}
		name.Offset, _ = strconv.ParseInt(group("offset"), 10, 64)
		name.Suffix = name.Part + group("extension")
		if p.unlike == nil || !p.unlike.MatchString(end) {
			name.Evidence = p.evidence
		}
		return name, err == nil
	}
	return name, false
}
