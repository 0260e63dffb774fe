package config

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestPropertiesFile(t *testing.T) {
	text := "# comment \\\r\n! another\r\n\r\n" +
		"num.partitions : 3\n" +
		"  log.dirs=/a,\\\n     /b,\\\n     /c\n" +
		"firn.object.store=s3://bucket/${prefix}?endpoint=http://h:1\n" +
		"broker.rack=caf\\u00e9 \\\\\n" +
		"fetch.max.bytes 2048"
	cfg := load(t, Sources{FileName: "f", File: []byte(text)})
	if cfg.Topics.DefaultPartitions != 3 || !slices.Equal(cfg.LogDirs, []string{"/a", "/b", "/c"}) ||
		cfg.ObjectStore != "s3://bucket/${prefix}?endpoint=http://h:1" || cfg.Rack != `café \` ||
		cfg.Fetch.MaxBytes != 2048 {
		t.Errorf("got %+v", cfg)
	}
	for name, want := range map[string]string{
		"num.partitions": "f line 4", "log.dirs": "f line 5", "firn.object.store": "f line 8", "broker.rack": "f line 9",
		"fetch.max.bytes": "f line 10", "node.id": "default",
	} {
		if got := originOf(t, cfg, name); got != want {
			t.Errorf("%s comes from %q, want %q", name, got, want)
		}
	}
}

// TestAPropertiesFileIsReadAsEditorsSaveIt: with a byte order mark, in UTF-16, or in Latin-1 as Java reads it.
func TestAPropertiesFileIsReadAsEditorsSaveIt(t *testing.T) {
	const text = "num.partitions=3\r\nbroker.rack=caf\u00e9\r\n"
	wide := func(order binary.AppendByteOrder) (data []byte) {
		for _, unit := range utf16.Encode([]rune(text)) {
			data = order.AppendUint16(data, unit)
		}
		return data
	}
	for name, data := range map[string][]byte{
		"UTF-8":                        []byte(text),
		"UTF-8 with a mark":            []byte("\uFEFF" + text),
		"UTF-16, little end first":     append([]byte{0xFF, 0xFE}, wide(binary.LittleEndian)...),
		"UTF-16, big end first":        append([]byte{0xFE, 0xFF}, wide(binary.BigEndian)...),
		"Latin-1, or Windows' variant": []byte(strings.ReplaceAll(text, "\u00e9", "\xe9")),
	} {
		cfg := load(t, Sources{FileName: "f", File: data})
		if cfg.Topics.DefaultPartitions != 3 || cfg.Rack != "caf\u00e9" || originOf(t, cfg, "broker.rack") != "f line 2" {
			t.Errorf("%s: %d partitions, rack %q from %s", name, cfg.Topics.DefaultPartitions, cfg.Rack,
				originOf(t, cfg, "broker.rack"))
		}
	}
	for _, unmarked := range [][]byte{wide(binary.LittleEndian), wide(binary.BigEndian)} {
		if _, err := parseFile("f", unmarked); err == nil || !strings.Contains(err.Error(), "f line 1 is not UTF-8: save") {
			t.Errorf("%q: %v", unmarked, err)
		}
	}
}

func FuzzPropertiesFile(f *testing.F) {
	f.Add([]byte("a=b\n"))
	f.Add([]byte("# c\na:b\\\n  c\r\nd\\u00e9 e\re=${f}"))
	f.Add([]byte("\\"))
	f.Fuzz(func(t *testing.T, data []byte) {
		assignments, err := parseFile("f", data)
		if err != nil {
			return
		}
		lines := strings.Count(string(data), "\n") + strings.Count(string(data), "\r") + 1
		for _, a := range assignments {
			var line int
			if _, err := fmt.Sscanf(a.origin, "f line %d", &line); err != nil || line < 1 || line > lines {
				t.Errorf("%q of %d lines comes from %q", a.name, lines, a.origin)
			}
		}
	})
}
