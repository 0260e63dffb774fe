//go:build integration

package guards

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/broker/wire"
)

// A shape is a way to fill one list of a request.
type shape string

const (
	repeated  shape = "repeated"   // the same entry again and again
	distinct  shape = "distinct"   // with different names or numbers
	longNames shape = "long names" // distinct, under the longest names, of bytes that errors escape
	longGroup shape = "long group" // likewise, but the long name is the first of the request
)

// listsOf returns the paths of all lists in a structure.
func listsOf(of reflect.Type, path ...string) (lists [][]string) {
	switch of.Kind() {
	case reflect.Pointer:
		return listsOf(of.Elem(), path...)
	case reflect.Slice:
		if of.Elem().Kind() != reflect.Uint8 {
			return append([][]string{path}, listsOf(of.Elem(), path...)...)
		}
	case reflect.Struct:
		for i := range of.NumField() {
			if field := of.Field(i); field.IsExported() {
				lists = append(lists, listsOf(field.Type, append(slices.Clone(path), field.Name)...)...)
			}
		}
	}
	return lists
}

// fill gives the list at a path that many entries, which are made from its first.
func fill(v reflect.Value, path []string, s shape, count int) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fill(v.Elem(), path, s, count)
	case reflect.Struct:
		if s == longNames && len(path) == 1 || s == longGroup && v.FieldByName("Version").IsValid() {
			rename(v, func(string) string { return strings.Repeat("\x01", 32_000) })
		}
		if len(path) > 0 {
			fill(v.FieldByName(path[0]), path[1:], s, count)
		}
	case reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		if len(path) > 0 {
			fill(v.Index(0), path, s, count)
			return
		}
		list := reflect.MakeSlice(v.Type(), count, count)
		for i := range count {
			entry := list.Index(i)
			entry.Set(v.Index(0))
			if s != repeated {
				vary(entry, i)
			}
		}
		v.Set(list)
	}
}

func vary(entry reflect.Value, i int) {
	if entry.Kind() == reflect.Struct {
		if partition := entry.FieldByName("Partition"); partition.IsValid() {
			entry = partition
		}
	}
	if entry.CanInt() {
		entry.SetInt(int64(i))
	} else {
		rename(entry, func(name string) string { return name + strconv.Itoa(i) })
	}
}

// rename changes a string, or the first string of a structure.
func rename(v reflect.Value, change func(string) string) bool {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(change(v.String()))
		return true
	case v.Kind() == reflect.Pointer && v.Elem().Kind() == reflect.String:
		v.Set(reflect.ValueOf(new(change(v.Elem().String()))))
		return true
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if rename(v.Field(i), change) {
				return true
			}
		}
	}
	return false
}

// costOf returns the memory that the node reserves for a request, and whether its frame and its decoding are allowed.
func costOf(request kmsg.Request) (cost int64, allowed bool) {
	req := &wire.Request{Key: request.Key(), Version: request.GetVersion(), Body: request.AppendTo(nil)}
	if req.Key == wire.KeyProduce { // of which the node counts only the frame
		view, err := wire.ParseProduce(req.Version, req.Body)
		return int64(len(req.Body) + 512*(view.TopicCount+view.PartitionCount)), err == nil
	}
	size, err := wire.Measure(req)
	known, _ := wire.LookupAPI(req.Key)
	return api.Cost(req, size), err == nil && !size.Dense && len(req.Body)+32 <= int(known.MaxRequestBytes)
}

// largest returns about the largest allowed request up to a cost, or nil if its version lacks the list.
func largest(limit int64, build func(count int) kmsg.Request) kmsg.Request {
	one, _ := costOf(build(1))
	more, _ := costOf(build(11))
	if more <= one {
		return nil
	}
	for count := (limit - one) * 10 / (more - one) * 49 / 50; ; count = count * 7 / 8 {
		request := build(int(max(count, 1)))
		if cost, allowed := costOf(request); allowed && cost <= limit || count <= 1 {
			return request
		}
	}
}
