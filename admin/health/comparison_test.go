package health

import (
	"testing"

	"github.com/firnlog/firn/metastore/command"
)

func TestADifferenceIsReportedUntilItsNodeIsComparedAgain(t *testing.T) {
	differs := command.Comparison{Index: 1, Compared: brokers{1, 2, 3}, Differing: brokers{3}}
	agrees := command.Comparison{Index: 2, Compared: brokers{1, 2, 3}}
	down := command.Comparison{Index: 3, Compared: brokers{1, 2}, Missing: brokers{3}}
	alone := command.Comparison{Index: 2, Compared: brokers{3}, Missing: brokers{1, 2}}
	for name, test := range map[string]struct {
		later    Verified
		findings int
	}{
		"down":                {Verified{Metadata: &down}, 1},
		"alone":               {Verified{Metadata: &alone}, 1},
		"removed":             {Verified{Metadata: &command.Comparison{Index: 2, Compared: brokers{1, 2}}}, 0},
		"repaired":            {Verified{Metadata: &agrees}, 0},
		"repaired, then down": {Verified{Metadata: &down, Earlier: []command.Comparison{agrees}}, 0},
	} {
		f := well()
		f.Reports[0].Verified.Metadata, f.Reports[1].Verified = &differs, test.later
		if found := judged(f).Findings; len(found) != test.findings {
			t.Errorf("%s: the findings are %+v", name, found)
		}
	}
}
