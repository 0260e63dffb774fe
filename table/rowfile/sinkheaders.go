package rowfile

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/table/columns"
)

// avroBinaryHeaders returns rawRow.binaryHeaders for a row whose headers are a map or a record.
func avroBinaryHeaders(tree *columns.Tree) (binary []bool) {
	at := lookUpDatum(tree, 0, []byte(headersField))
	switch d := tree.Data[at]; {
	case at == 0 || d.Type == nil:
	case d.Type.Type == columns.Struct:
		for i := range d.Type.Members {
			binary = append(binary, isBinary(tree, int(d.Bits)+i))
		}
	case d.Type.Type == columns.Map:
		for entry := tree.First(at); entry != 0; entry = tree.Next(entry) {
			binary = append(binary, isBinary(tree, entry+1))
		}
	}
	return binary
}

// parquetBinaryHeaders is like avroBinaryHeaders, for all rows of a file.
func parquetBinaryHeaders(root *node) (binary []bool) {
	headers := root.child(headersField)
	if headers == nil || headers.repeated {
		return nil
	}
	values := headers.children
	if headers.wrapper && values[0].entry {
		values = values[0].children[1:]
	}
	for _, value := range values {
		binary = append(binary, value.binary && !value.repeated)
	}
	return binary
}

// restoreHeaders decodes the headers that are bytes in the file, and therefore Base64 in the JSON of its row.
func restoreHeaders(headers []kgo.RecordHeader, binary []bool) (err error) {
	for i := 0; i < len(headers) && len(binary) > 0 && err == nil; i++ {
		if binary[min(i, len(binary)-1)] {
			headers[i].Value, err = fromBase64(headersField, headers[i].Value)
		}
	}
	return err
}
