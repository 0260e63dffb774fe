package keystore

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// Subject formats a certificate's subject as Java does (RFC 2253), which is the form in Kafka ACLs. Go's own format has
// a different order and different keywords.
func Subject(c *x509.Certificate) string { return distinguishedName(c.RawSubject) }

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is an ASN.1 SET. encoding/asn1 recognizes that by the suffix of the type name.
type attributeSET []attribute

func distinguishedName(der []byte) string {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(der, &sets); err != nil {
		return "#" + hex.EncodeToString(der)
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		texts := make([]string, len(set))
		for i, a := range set {
			texts[i] = a.String()
		}
		parts = append(parts, strings.Join(texts, "+"))
	}
	return strings.Join(parts, ",")
}

func (a attribute) String() string {
	word, known := map[string]string{
		"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
		"2.5.4.11": "OU", "0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
	}[a.Type.String()]
	if !known {
		word = a.Type.String()
	}
	var text string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err != nil || !known || a.Value.Tag == asn1.TagNumericString {
		return word + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return word + "=" + escape(text)
}

func escape(text string) string {
	const blanks = " \r"
	start, end := len(text)-len(strings.TrimLeft(text, blanks)), len(strings.TrimRight(text, blanks))
	var escaped strings.Builder
	for i, letter := range text {
		if letter == 0 {
			escaped.WriteString(`\00`)
			continue
		}
		if i < start || i >= end || strings.ContainsRune(`,=+<>#;"\`, letter) {
			escaped.WriteByte('\\')
		}
		escaped.WriteRune(letter)
	}
	return escaped.String()
}
