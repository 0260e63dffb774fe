package command

import (
	"reflect"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleInheritance() []Command {
	return []Command{
		Inherit{
			Predecessors: []kafka.UUID{id(0x10), id(0x20)},
			Deletions:    []FinalDeletion{{ID: id(0x30), Name: "orders", Partitions: 3, Origins: []kafka.UUID{id(0x10)}}},
		},
		ForgetPredecessor{Cluster: id(0x10)},
	}
}

func TestInheritanceKeepsItsEncoding(t *testing.T) {
	commands := sampleInheritance()
	stored := checkGolden(t, "inherit.golden", []string{commands[0].Type().String(), commands[1].Type().String()},
		[][]byte{Encode(commands[0]), Encode(commands[1])})
	for i, cmd := range commands {
		if got, err := Decode(stored[i]); err != nil || !reflect.DeepEqual(got, cmd) {
			t.Errorf("%s reads back as %+v: %v", cmd.Type(), got, err)
		}
	}
}
