package memory

import (
	"reflect"
	"time"
)

// SizeOf estimates the memory that a value refers to. It uses reflection, so that a new field cannot be forgotten. It
// does not follow the functions, channels and interfaces inside the value, because they lead to memory that the value
// does not own.
func SizeOf(value any) int64 {
	var s sizer
	return s.behind(reflect.ValueOf(value))
}

type sizer struct{ seen map[uintptr]bool }

// behind estimates the bytes that v refers to, excluding the size of v itself.
func (s *sizer) behind(v reflect.Value) (size int64) {
	switch v.Kind() {
	case reflect.String:
		return int64(v.Len())
	case reflect.Pointer:
		if v.IsNil() || v.Type() == reflect.TypeFor[*time.Location]() || s.repeated(v) {
			return 0
		}
		return int64(v.Type().Elem().Size()) + s.behind(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			size += s.behind(v.Field(i))
		}
	case reflect.Slice:
		return int64(v.Len())*int64(v.Type().Elem().Size()) + s.elements(v)
	case reflect.Array:
		return s.elements(v)
	case reflect.Map:
		const smallest = 8 // the slots of the smallest map; larger maps are about two thirds full
		if v.Len() > 0 {
			size = int64(max(v.Len()*3/2, smallest)) * int64(v.Type().Key().Size()+v.Type().Elem().Size()+1)
		}
		for entry := v.MapRange(); entry.Next(); {
			size += s.behind(entry.Key()) + s.behind(entry.Value())
		}
	default:
	}
	return size
}

func (s *sizer) elements(list reflect.Value) (size int64) {
	if list.Type().Elem().Kind() <= reflect.Complex128 { // booleans and numbers refer to no other memory
		return 0
	}
	for i := range list.Len() {
		size += s.behind(list.Index(i))
	}
	return size
}

// repeated reports whether pointer points to a struct that was already visited, and records the visit.
func (s *sizer) repeated(pointer reflect.Value) bool {
	if pointer.Elem().Kind() != reflect.Struct {
		return false
	}
	if s.seen == nil {
		s.seen = map[uintptr]bool{}
	}
	seen := s.seen[pointer.Pointer()]
	s.seen[pointer.Pointer()] = true
	return seen
}
