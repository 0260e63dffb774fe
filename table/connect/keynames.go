package connect

import (
	"bytes"
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

// maxSpellings limits the result of KeyNames.Spellings, which doubles with each renamed field.
const maxSpellings = 64

// KeyNames lists the fields of a decoded key that its schemas have renamed, or that contain such a field. Each is
// stored under all its names, which are JSON strings.
type KeyNames map[string]*KeyField

// KeyField is an entry of KeyNames.
type KeyField struct {
	Names   []string // keys are compared under the first one
	Members KeyNames
}

// Name returns the name under which a field is compared.
func (n KeyNames) Name(quoted string) string {
	if field := n[quoted]; field != nil {
		return field.Names[0]
	}
	return quoted
}

// Canonical returns a decoded key with the names under which its fields are compared. It returns key itself if that has
// no other names.
func (n KeyNames) Canonical(key []byte) []byte {
	if len(n) == 0 || jsonscan.ByteAt(key, 0) != '{' || !jsonscan.Valid(key) {
		return key
	}
	return n.spell(key, true, func(*KeyField) int { return 0 })
}

// Spellings returns a decoded key under the other combinations of its fields' names.
func (n KeyNames) Spellings(key []byte) (others [][]byte) {
	if len(n) == 0 || jsonscan.ByteAt(key, 0) != '{' || !jsonscan.Valid(key) {
		return nil
	}
	for number := range maxSpellings {
		rest := number // its digits choose the names
		text := n.spell(key, true, func(field *KeyField) (choice int) {
			choice, rest = rest%len(field.Names), rest/len(field.Names)
			return choice
		})
		if rest > 0 {
			break
		}
		if !bytes.Equal(text, key) {
			others = append(others, text)
		}
	}
	return others
}

// spell returns an object with the chosen name for each field. As in any decoded key, the top level is sorted by name.
func (n KeyNames) spell(object []byte, top bool, choose func(*KeyField) int) []byte {
	var members [][2][]byte
	changed := false
	jsonscan.Members(object, func(name, value []byte) {
		member := [2][]byte{name, value}
		if field := n[string(name)]; field != nil {
			member[0] = []byte(field.Names[choose(field)])
			if value[0] == '{' {
				member[1] = field.Members.spell(value, false, choose)
			}
			changed = changed || !bytes.Equal(member[0], name) || !bytes.Equal(member[1], value)
		}
		members = append(members, member)
	})
	if !changed {
		return object
	}
	if top {
		slices.SortStableFunc(members, func(a, b [2][]byte) int { return bytes.Compare(a[0], b[0]) })
	}
	text := append(make([]byte, 0, 2*len(object)), '{')
	for _, member := range members {
		text = append(append(append(append(text, member[0]...), ':'), member[1]...), ',')
	}
	return columns.CloseList(text, '}')
}
