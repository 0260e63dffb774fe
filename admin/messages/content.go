package messages

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
)

const (
	// rowBytes limits the bytes displayed for a record in a search result. It applies separately to the key, the value and
	// the headers.
	rowBytes = 2 << 10
	// wholeBytes replaces rowBytes when a single message is shown. A browser takes seconds to render more.
	wholeBytes = 1 << 20
	// headerBytes is the overhead that each header counts against the display limit, so that the number of headers is
	// limited too.
	headerBytes = 64
)

// viewer formats records for display.
type viewer struct {
	registry *schema.Registry
	budget   schema.Budget
	schemas  bool   // whether keys and values may have a schema
	format   string // the requested display format; "" auto-detects it
	// Display limit in bytes, which starts as rowBytes or wholeBytes; with wholeBytes, JSON is also indented.
	limit int
	// mayRead reports whether the caller may read a schema registry subject. It is nil if the caller may see all schemas.
	mayRead func(subject string) bool
}

func (v viewer) message(ctx context.Context, from *kgo.Record, gap int64) view.Message {
	message := view.Message{
		Partition: from.Partition, Offset: from.Offset, Timestamp: from.Timestamp.UnixMilli(), Gap: gap,
		TimestampType: record.TimestampType(from.Attrs.TimestampType()).String(),
		Compression:   record.Codec(from.Attrs.CompressionType()).String(),
		ProducerID:    from.ProducerID, Transactional: from.Attrs.IsTransactional(),
		HeaderCount: len(from.Headers), Headers: []view.MessageHeader{},
	}
	if from.Attrs.IsControl() && len(from.Key) >= 4 {
		message.Marker = strings.ToLower(record.ControlType(binary.BigEndian.Uint16(from.Key[2:])).String())
		v.schemas = false
	}
	message.Key = v.framed(ctx, from.Key, schema.Header(from, schema.KeyHeader))
	message.Value = v.framed(ctx, from.Value, schema.Header(from, schema.ValueHeader))
	if message.Key.Format == view.FormatText && v.format == view.FormatJSON {
		message.Key.Note = "" // plain text keys are normal, so drop the "Not valid JSON" note
	}
	rest := viewer{limit: v.limit}
	for _, header := range from.Headers {
		if rest.limit <= 0 {
			break
		}
		shown := view.MessageHeader{Key: rest.content(ctx, []byte(header.Key)), Value: rest.content(ctx, header.Value)}
		message.Headers = append(message.Headers, shown)
		rest.limit -= headerBytes + len(shown.Key.Text) + len(shown.Value.Text)
	}
	return message
}

func (v viewer) content(ctx context.Context, data []byte) view.Content {
	return v.framed(ctx, data, nil)
}

// framed formats a key or value for display. header is the record header that may identify its schema.
func (v viewer) framed(ctx context.Context, data, header []byte) view.Content {
	content := view.Content{Format: view.FormatNull, Bytes: len(data)}
	if data == nil {
		return content
	}
	structured := v.format == "" || v.format == view.FormatJSON
	if frame, framed := schema.Unframe(data, header); framed && structured && v.schemas {
		decoded, note := v.decode(ctx, &frame)
		content.Note = note
		if note == "" {
			content.Format, content.SchemaID = string(decoded.Kind), frame.ID.Number
			if frame.ID.Number == 0 {
				content.SchemaGUID = frame.ID.String()
			}
			content.Text, content.Cut = v.json(decoded.JSON)
			return content
		}
	}
	switch {
	case structured && isJSON(data, v.format == view.FormatJSON):
		content.Format = view.FormatJSON
		content.Text, content.Cut = v.json(data)
		return content
	case v.format == view.FormatText || structured && isText(data):
		content.Format = view.FormatText
		content.Text, content.Cut = cut(data, v.limit)
	default:
		shown := data[:min(len(data), v.limit/2)]
		content.Format, content.Text, content.Cut = view.FormatHex, hex.EncodeToString(shown), len(shown) < len(data)
	}
	switch {
	case !utf8.ValidString(content.Text):
		content.Text, content.Note = strings.ToValidUTF8(content.Text, "\uFFFD"), "Some bytes are not valid UTF-8."
	case v.format == view.FormatJSON && content.Note == "":
		content.Note = "Not valid JSON."
	}
	return content
}

// decode decodes a schema-encoded key or value. On failure, note explains the reason to the user.
func (v viewer) decode(ctx context.Context, frame *schema.Frame) (decoded schema.Decoded, note string) {
	if v.registry == nil {
		return decoded, fmt.Sprintf("If this was written with schema %s of a schema registry, set "+
			"firn.console.schema.registry.url on the node to decode it.", frame.ID)
	}
	decoded, err := v.decodeFrame(ctx, frame)
	if err != nil {
		return decoded, fmt.Sprintf("Failed to decode: %v.", err)
	}
	return decoded, ""
}

// isJSON reports whether to show data as JSON. Scalars count as text unless JSON was requested.
func isJSON(data []byte, asked bool) bool {
	first := jsonscan.ByteAt(data, jsonscan.SkipSpace(data, 0))
	return (asked || first == '{' || first == '[') && jsonscan.Valid(data) && utf8.Valid(data)
}

func isText(data []byte) bool {
	return utf8.Valid(data) && !slices.ContainsFunc(data, func(c byte) bool { return c < ' ' && !jsonscan.IsSpace(c) })
}

// cut truncates text at a character boundary.
func cut(text []byte, limit int) (shown string, isCut bool) {
	if len(text) <= limit {
		return string(text), false
	}
	for back := 1; back < utf8.UTFMax && limit > 0 && !utf8.RuneStart(text[limit]); back++ {
		limit--
	}
	return string(text[:limit]), true
}

func (v viewer) json(valid []byte) (shown string, isCut bool) {
	if v.limit == wholeBytes {
		if laidOut := jsonscan.Indent(valid, v.limit); len(laidOut) <= v.limit || len(valid) > v.limit {
			valid = laidOut // use the indented form, unless indenting alone would cause truncation
		}
	}
	return cut(valid, v.limit)
}
