package released

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/rpc"
)

func TestRPCListHasEveryRPCOfTheLatestRelease(t *testing.T) {
	unreleased := []string{"TransactionEnds", "WaitingElections"} // the names of the RPCs that were added since
	names := Names(t, rpcList)
	for _, spec := range rpc.Table() {
		listed := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, spec.Name+" ") })
		if !listed && spec.Encoding != rpc.Binary && !slices.Contains(unreleased, spec.Name) {
			t.Errorf("%s is not in the list: call CheckRPC where its method is declared, or add it to unreleased", spec.Name)
		}
	}
}

func TestRPCFieldsHaveTheNamesThatTheirEncodingSends(t *testing.T) {
	type Inner struct{ ID [16]byte }
	type message struct {
		Inner
		Times   map[int32]*time.Time `json:"times,omitempty"`
		Count   int64                `json:",string"`
		Skipped bool                 `json:"-"`
		Next    []message
		_       int
	}
	for encoding, want := range map[rpc.Encoding]map[string]string{
		rpc.JSON: {
			".ID[16]": "uint8", ".times{key}": "int32", ".times{}": "time.Time", ".Count": "quoted int64",
			".Next[]": "recursive, 1 up",
		},
		rpc.Gob: {
			".Inner.ID[16]": "uint8", ".Times{key}": "int32", ".Times{}": "time.Time", ".Count": "int64",
			".Skipped": "bool", ".Next[]": "recursive, 1 up",
		},
	} {
		w := wireFields{encoding: encoding, fields: map[string]string{}}
		w.add("", reflect.TypeFor[message]())
		if !maps.Equal(w.fields, want) {
			t.Errorf("encoding %d has the fields\n%v, want\n%v", encoding, w.fields, want)
		}
	}
}
