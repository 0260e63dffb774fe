package record

import (
	"fmt"
	"strconv"
)

// Codec identifies the compression of a batch's records. It is stored in the low three bits of the attributes.
type Codec int8

// Kafka's codecs.
const (
	None   Codec = 0
	Gzip   Codec = 1
	Snappy Codec = 2
	LZ4    Codec = 3
	Zstd   Codec = 4
)

// Known reports whether Kafka defines the codec. The attribute bits can also hold the undefined values 5 to 7.
func (c Codec) Known() bool { return c >= None && c <= Zstd }

// String returns the codec's name in a producer's compression.type. A topic's compression.type calls None
// "uncompressed".
func (c Codec) String() string {
	switch c {
	case None:
		return "none"
	case Gzip:
		return "gzip"
	case Snappy:
		return "snappy"
	case LZ4:
		return "lz4"
	case Zstd:
		return "zstd"
	}
	return "codec " + strconv.Itoa(int(c))
}

// ParseCodec parses a codec name from the compression.type of a producer or topic.
func ParseCodec(name string) (Codec, error) {
	switch name {
	case "none", "uncompressed":
		return None, nil
	case "gzip":
		return Gzip, nil
	case "snappy":
		return Snappy, nil
	case "lz4":
		return LZ4, nil
	case "zstd":
		return Zstd, nil
	}
	return None, fmt.Errorf("unknown codec %q: use none, gzip, snappy, lz4 or zstd", name)
}
