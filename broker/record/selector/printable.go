package selector

import (
	"bytes"
	"context"
	"encoding/json"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
)

// Printable decodes a key or value to one line of JSON, and names its schema. It fails if the JSON would lose bytes.
func Printable(ctx context.Context, decode func(context.Context, schema.Frame) (schema.Decoded, error),
	frame schema.Frame,
) ([]byte, *records.Schema, error) {
	decoded, err := decode(ctx, frame)
	if other, found := frame.Instead(err); found {
		frame = other
		decoded, err = decode(ctx, frame)
	}
	if err == nil && decoded.Kind == schema.JSONSchema {
		decoded.JSON, err = oneLine(decoded.JSON)
	} else if decoded.Replaced {
		err = schema.ErrNotUTF8
	}
	if err != nil {
		return nil, nil, err
	}
	named := &records.Schema{ID: frame.ID.Number, Message: decoded.Message}
	if named.ID == 0 {
		named.GUID = frame.ID.String()
	}
	return decoded.JSON, named, nil
}

// oneLine removes the line breaks that a producer may have put into JSON.
func oneLine(text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, schema.ErrNotUTF8
	}
	var compact bytes.Buffer
	err := json.Compact(&compact, text)
	return compact.Bytes(), err
}
