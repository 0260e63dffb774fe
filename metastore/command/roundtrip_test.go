package command

import (
	"math"
	"reflect"
	"testing"
)

// A leader decodes what another node proposes, and encodes it again for the log.
func TestWhateverDecodesIsEncodedWithoutLoss(t *testing.T) {
	for _, sample := range samples() {
		data := Encode(sample)
		for position, original := range data {
			for value := range math.MaxUint8 + 1 {
				data[position] = byte(value)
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
