package command

import (
	"reflect"
	"testing"
)

// A leader decodes what another node proposes, and encodes it again for the log.
func TestWhateverDecodesIsEncodedWithoutLoss(t *testing.T) {
	for _, sample := range samples() {
		data := Encode(sample)
		for position, original := range data {
			values := []byte{0, 1, 2, 3, 4, 5, 0x7f, 0x80, 0xfe, 0xff} // versions, kinds, small numbers, ends of ranges
			for bit := range 8 {
				values = append(values, original^(1<<bit))
			}
			for _, value := range values {
				data[position] = value
				cmd, err := Decode(data)
				if err != nil {
					continue
				}
				if again, err := Decode(Encode(cmd)); err != nil || !reflect.DeepEqual(cmd, again) {
					t.Fatalf("%s with %#x at byte %d:\n%+v\nbecomes\n%+v (%v)", sample.Type(), value, position, cmd, again, err)
				}
			}
			data[position] = original
		}
	}
}
