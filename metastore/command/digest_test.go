package command

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func digestSamples() []Command {
	return []Command{RequestDigests{}, ReportDigests{Index: 1, Node: 2, Digests: []Digest{{Kind: "mt", Sum: id(0x30)}}}}
}

func TestCommandsOfDigestsKeepTheirEncoding(t *testing.T) {
	commands := digestSamples()
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "digest.golden", names, encoded) {
		if got, err := Decode(stored); err != nil || !reflect.DeepEqual(got, commands[i]) {
			t.Errorf("%s reads back as %+v: %v", names[i], got, err)
		}
	}
}

func TestAComparisonNamesTheNodesOutsideTheMajority(t *testing.T) {
	usual := []Digest{{"mb", id(1)}, {"mt", id(2)}}
	changed, lacking := []Digest{usual[0], {"mt", id(3)}}, usual[1:]
	for want, reports := range map[string]map[kafka.BrokerID][]Digest{
		"{7 [1 2] [3] [] []}":            {1: usual, 2: usual},
		"{7 [1 2 3] [] [1] [mt]}":        {1: changed, 2: usual, 3: usual},
		"{7 [1 2 3] [] [3] [mb]}":        {1: usual, 2: usual, 3: lacking},
		"{7 [1 3] [2] [1 3] [mt]}":       {1: usual, 3: changed},
		"{7 [1 2 3] [] [1 2 3] [mb mt]}": {1: usual, 2: changed, 3: lacking},
	} {
		if got := fmt.Sprint(Compare(7, []kafka.BrokerID{1, 2, 3}, reports)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
