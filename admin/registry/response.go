package registry

import (
	"bytes"
	"encoding/json"
	"io"
)

// responseMemory estimates the memory that stays in use while encode sends document to the client.
func responseMemory(document any) (size int) {
	const copies, documentMemory, elementMemory = 2, 192, 32
	switch document := document.(type) {
	case rawText:
		return len(document)
	case *schemaDocument:
		for _, reference := range document.References {
			size += len(reference.Name) + len(reference.Subject)
		}
		return copies * (size + len(document.Text) + len(document.Metadata) + len(document.RuleSet))
	case []*schemaDocument:
		for _, one := range document {
			size = max(size, responseMemory(one))
		}
		return copies*size + documentMemory*len(document)
	case []string:
		for _, name := range document {
			size += copies*len(name) + elementMemory
		}
	case []subjectVersion:
		for _, use := range document {
			size += copies * (len(use.Subject) + elementMemory)
		}
	}
	return size
}

// encode writes a response body. A list of schemas can be as large as the whole registry, so its elements are encoded
// one at a time.
func encode(w io.Writer, document any) error {
	if text, raw := document.(rawText); raw {
		_, err := io.WriteString(w, string(text))
		return err
	}
	list, _ := document.([]*schemaDocument)
	if len(list) == 0 {
		encoder := json.NewEncoder(w)
		encoder.SetEscapeHTML(false)
		return encoder.Encode(document)
	}
	part := bytes.NewBufferString("[")
	for _, one := range list {
		if err := encode(part, one); err != nil {
			return err
		}
		part.Truncate(part.Len() - len("\n"))
		if _, err := part.WriteTo(w); err != nil {
			return err
		}
		part.WriteByte(',')
	}
	return encode(w, rawText("]\n"))
}
