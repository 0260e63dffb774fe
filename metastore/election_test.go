package metastore

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func TestAVoterStandsEarlyOnlyIfAMajorityHasNoLeader(t *testing.T) {
	const self, lost, none = 3, 1, kafka.NoBroker
	absent := opinion{voter: lost}
	for name, c := range map[string]struct {
		others   []opinion
		turn     int
		majority bool
	}{
		"two voters":                  {[]opinion{absent}, 0, false},
		"a higher id agrees":          {[]opinion{absent, {4, true, none}}, 0, true},
		"a lower id agrees":           {[]opinion{absent, {2, true, none}}, 1, true},
		"the other hears the leader":  {[]opinion{absent, {4, true, lost}}, 0, false},
		"the other does not respond":  {[]opinion{absent, {4, false, none}}, 0, false},
		"two of five":                 {[]opinion{absent, {2, true, lost}, {4, true, none}, {5, true, lost}}, 0, false},
		"three of five":               {[]opinion{absent, {2, true, lost}, {4, true, none}, {5, true, none}}, 0, true},
		"one of five has a successor": {[]opinion{absent, {2, true, 2}, {4, true, none}, {5, true, none}}, 0, false},
	} {
		if turn, majority := candidacyTurn(self, lost, c.others); turn != c.turn || majority != c.majority {
			t.Errorf("%s: turn %d and majority %t, want %d and %t", name, turn, majority, c.turn, c.majority)
		}
	}
}
