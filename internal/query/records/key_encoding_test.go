package records

import (
	"encoding/hex"
	"testing"
)

func TestKeysAreEncodedAsByKafkasSerializers(t *testing.T) {
	for _, c := range []struct {
		encoding     KeyEncoding
		text, stored string
	}{
		{KeyText, "", ""}, {KeyText, "ab", "6162"}, {KeyHex, "ff00", "ff00"}, {KeyBase64, "/wA=", "ff00"},
		{KeyShort, "-2", "fffe"}, {KeyInt, "258", "00000102"}, {KeyLong, "5000000000", "000000012a05f200"},
		{KeyLong, "-1", "ffffffffffffffff"}, {KeyFloat, "0.1", "3dcccccd"}, {KeyDouble, "-2.5", "c004000000000000"},
	} {
		key, err := c.encoding.Parse([]byte(c.text))
		if err != nil || key == nil || hex.EncodeToString(key) != c.stored || string(c.encoding.Append(nil, key)) != c.text {
			t.Errorf("%v: %x, %v, and back %s", c, key, err, c.encoding.Append(nil, key))
		}
	}
	for encoding, text := range map[KeyEncoding]string{KeyShort: "32768", KeyInt: "1.5", KeyLong: "", KeyHex: "f"} {
		if key, err := encoding.Parse([]byte(text)); err == nil {
			t.Errorf("%s %q gives %x", encoding, text, key)
		}
	}
}
