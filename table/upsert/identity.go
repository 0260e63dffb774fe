package upsert

import (
	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// identity normalizes record keys for comparison, by removing the zero-valued fields listed in connect.Event.KeyZeros,
// and giving one name to each field in connect.Event.KeyNames. Rows keep the keys of their records.
type identity struct {
	zeros map[string]bool
	names connect.KeyNames
	text  []byte
}

func (i *identity) ofEvent(event *connect.Event) []byte {
	i.zeros, i.names = event.KeyZeros, event.KeyNames
	return i.of(event.Record.Key)
}

// of returns the normalized form of key, which is valid until the next call.
func (i *identity) of(key []byte) []byte {
	if len(i.zeros) == 0 || jsonscan.ByteAt(key, 0) != '{' || !jsonscan.Valid(key) {
		return i.names.Canonical(key)
	}
	i.text = i.text[:0]
	i.addObject("", key)
	return i.names.Canonical(i.text)
}

// changesKeys reports whether the normalized form of a key can differ from the key.
func (i *identity) changesKeys() bool { return len(i.zeros)+len(i.names) > 0 }

// isNamed reports whether a top-level field has the quoted name in normalized keys.
func (i *identity) isNamed(field string, quoted []byte) bool {
	return field == string(quoted[1:len(quoted)-1]) || len(i.names) > 0 && i.names.Name(`"`+field+`"`) == string(quoted)
}

func (i *identity) addObject(path string, object []byte) {
	i.text = append(i.text, '{')
	jsonscan.Members(object, func(name, value []byte) {
		if i.zeros[path+string(name)+string(value)] {
			return
		}
		i.text = append(append(i.text, name...), ':')
		if value[0] == '{' {
			i.addObject(path+string(name), value)
		} else {
			i.text = append(i.text, value...)
		}
		i.text = append(i.text, ',')
	})
	i.text = columns.CloseList(i.text, '}')
}
