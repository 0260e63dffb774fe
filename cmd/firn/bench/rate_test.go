package bench

import "testing"

func TestRates(t *testing.T) {
	for text, want := range map[string]float64{
		"0": 0, "5000": 5000, "2.5k": 2500, "1M": 1e6, "10MB": 1e5, "10MB/s": 1e5, "10 MB": 1e5, "1GB": 1e7, "200kB": 2000,
		"100KiB": 1024, "100MiB": 1 << 20, "5000/s": 5000,
	} {
		var rate rateFlag
		if err := rate.Set(text); err != nil || rate.records(100) != want || rate.String() != text {
			t.Errorf("%s is %v records of 100 B, error %v, want %v", text, rate.records(100), err, want)
		}
	}
	for _, text := range []string{"", "-1", "MB", "10Mb", "10B/s/s", "1e400", "fast", "NaN", "10Mi", "10 5"} {
		var rate rateFlag
		if err := rate.Set(text); err == nil {
			t.Errorf("%q is %+v", text, rate)
		}
	}
}
