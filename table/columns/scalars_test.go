package columns

import "testing"

// variants are a text with each of its bytes replaced by each sign, or left out.
func variants(text, signs string) (all []string) {
	for i := range text {
		all = append(all, text[:i]+text[i+1:])
		for _, sign := range signs {
			all = append(all, text[:i]+string(sign)+text[i+1:])
		}
	}
	return all
}

func TestAClockReadsAsParseTimeDoes(t *testing.T) {
	var c clock
	for _, near := range []string{"2013-02-28T23:59:59Z", "2013-02-28T14:00:00.5Z", "1969-12-31T00:10:01.123456Z",
		"1969-12-31T00:10:01.1234560Z", "2013-02-28T23:59:59+01:00"} {
		for _, text := range variants(near, "0123456789:./Z ") {
			c.parse([]byte(near))
			got, fits := c.parse([]byte(text))
			if want, wantFits := parseTime([]byte(text)); got != want || fits != wantFits {
				t.Errorf("%s: %d, %v; want %d, %v", text, got, fits, want, wantFits)
			}
		}
	}
}

func TestLongReadsAsParseLongDoes(t *testing.T) {
	for _, near := range []string{"-1,", "100}", "9223372036854775807,", "-9223372036854775808}"} {
		for _, text := range variants(near, "019-.e ,") {
			quick, slow := scanner{data: []byte(text)}, scanner{data: []byte(text)}
			got, fits := quick.long()
			if want, wantFits := parseLong(slow.number()); got != want || fits != wantFits || quick.at != slow.at {
				t.Errorf("%s: %d, %v; want %d, %v", text, got, fits, want, wantFits)
			}
		}
	}
}
