package keylist

import (
	"encoding/hex"
	"testing"

	"github.com/firnlog/firn/internal/testing/golden"
)

func TestAStoredFingerprintDistinguishesTheRecordsAtAnOffset(t *testing.T) {
	plain := mustRead(t, Offsets, "1:10\n1:12\n2:0")
	plain.salt = [saltBytes]byte{1, 2, 3}
	l, _ := plain.Fingerprinted(func(add func(int32, int64, int64, []byte)) error {
		add(2, 0, 7, nil)
		add(1, 10, 5, []byte("a"))
		return nil
	})
	golden.Check(t, "testdata/fingerprints-v1.golden", hex.EncodeToString(l.Encode())+"\n")
	l, err := Decode(l.Encode())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		partition           int32
		offset, timestampMs int64
		key                 string
		other               bool
	}{
		{1, 10, 5, "a", false}, {1, 10, 6, "a", true}, {1, 10, 5, "b", true}, {2, 0, 7, "", false}, {2, 0, 7, "a", true},
		{1, 10, 5, "", false}, {1, 10, -1, "a", false}, {1, 10, -1, "b", true}, {1, 12, 6, "b", false},
	} {
		if got := l.IsOther(c.partition, c.offset, c.timestampMs, []byte(c.key)); got != c.other {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	if partition, offset, found := l.WithoutFingerprint(); partition != 1 || offset != 12 || !found {
		t.Errorf("got %d:%d, %v", partition, offset, found)
	}
	for partition, want := range [][2]int64{{0, 0}, {10, 13}, {0, 1}, {0, 0}} {
		if from, to := l.Span(int32(partition)); [2]int64{from, to} != want {
			t.Errorf("partition %d spans %d to %d", partition, from, to)
		}
	}
}
