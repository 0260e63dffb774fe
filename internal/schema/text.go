package schema

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
)

// ParseVersion parses SUBJECT or SUBJECT:VERSION. The version defaults to Latest. A subject whose name itself ends in a
// colon and a version must be written as SUBJECT:latest.
func ParseVersion(text string) (subject string, version int, err error) {
	subject, version = text, Latest
	if at := strings.LastIndexByte(text, ':'); at >= 0 {
		if suffix := text[at+1:]; suffix == "latest" {
			subject = text[:at]
		} else if strings.Trim(suffix, "-0123456789") == "" {
			number, _ := strconv.ParseInt(suffix, 10, 32)
			subject, version = text[:at], max(int(number), 0)
		}
	}
	if subject == "" || version == 0 {
		return "", 0, fmt.Errorf("%q is not SUBJECT or SUBJECT:VERSION, with a version from 1 or latest", text)
	}
	return subject, version, nil
}

// Indent pretty-prints the text of a schema. Protobuf schemas, and JSON that would exceed MaxBytes when indented, keep
// their layout.
func Indent(text string) string {
	if data := []byte(text); jsonscan.Valid(data) {
		if indented := jsonscan.Indent(data, MaxBytes); len(indented) <= MaxBytes {
			return string(indented)
		}
	}
	return strings.TrimSpace(strings.ReplaceAll(text, "\r\n", "\n"))
}
