//go:build integration

package link

import (
	"bytes"
	"compress/gzip"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
)

func legacyMessage(magic int8, offset int64, codec record.Codec, value []byte) []byte {
	encode := func(size, crc int32) []byte {
		if magic == 0 {
			return (&kmsg.MessageV0{Offset: offset, MessageSize: size, CRC: crc, Attributes: int8(codec), Value: value}).AppendTo(nil)
		}
		return (&kmsg.MessageV1{Offset: offset, MessageSize: size, CRC: crc, Magic: 1, Attributes: int8(codec), Timestamp: 1000, Value: value}).AppendTo(nil)
	}
	data := encode(0, 0)
	return encode(int32(len(data)-record.LogOverhead), int32(crc32.ChecksumIEEE(data[record.PrefixSize-1:])))
}

func TestRecordsInFormats0And1KeepTheirOffsets(t *testing.T) {
	var wrapped bytes.Buffer
	compressor := gzip.NewWriter(&wrapped)
	compressor.Write(slices.Concat(legacyMessage(1, 0, record.None, []byte("C")), legacyMessage(1, 2, record.None, []byte("E"))))
	compressor.Close()
	// These replace the source's first batches, by offset. Compaction has removed offset 3 from the wrapper.
	old := [][]byte{
		0: legacyMessage(0, 0, record.None, []byte("A")), 1: legacyMessage(1, 1, record.None, []byte("B")),
		4: legacyMessage(1, 4, record.Gzip, wrapped.Bytes()),
	}
	runWith(t, layout{targetNodes: 3}, func(w *world) {
		w.source.fillForCheck("orders")
		w.source.Write("orders", 0, "c d e")
		rewrite(w, func(_ *kmsg.FetchRequest, response *kmsg.FetchResponse) {
			for _, topic := range response.Topics {
				var data []byte
				for batch, rest, err := record.Next(topic.Partitions[0].RecordBatches); err == nil; batch, rest, err = record.Next(rest) {
					if offset := int(batch.BaseOffset()); offset < len(old) {
						batch = old[offset]
					}
					data = append(data, batch...)
				}
				topic.Partitions[0].RecordBatches = data
			}
		})
		w.target.expectFindings("old", checkFrom(sourceAddress), "info old-format orders", "info topics orders")
		w.link()
		w.awaitStates("orders=following")
		w.Equal("the records", w.target.Read("orders"), "0:A 1:B 2:C 4:E")

		w.target.leader("orders", 0).Crash(machine.LoseNothing)
		w.source.Write("orders", 0, "f")
		w.target.leader("orders", 0)
		w.awaitStates("orders=following")
		w.promote()
		w.target.Write("orders", 0, "g")
		w.Equal("the records of the next leader", w.target.Read("orders"), "0:A 1:B 2:C 4:E 5:f 6:g")
	})
}
