package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

// refusal is a reason not to start an erasure that the user must resolve.
type refusal struct{ error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// IsRefusal reports whether an error means that a request does not suit the topic's records.
func IsRefusal(err error) bool {
	return errors.As(err, new(refusal)) || slices.ContainsFunc([]error{
		ErrOtherFile, ErrRevival, ErrAmbiguousRows, keylist.ErrReusedName, schema.ErrCannotFix,
	}, func(known error) bool { return errors.Is(err, known) })
}

// Examined is a request, with what was found out about its topic.
type Examined struct {
	Request
	img   *image.Image
	topic *image.Topic
	ends  []image.ErasedPartition // the high watermarks when the request was received
	read  bool                    // whether a check depends on the records below ends, so that no others may be erased
	// resumed is true if the erasure has started, and may have removed records.
	resumed bool
}

// begin looks up the topic of a request and its high watermarks.
func (r *Eraser) begin(ctx context.Context, request Request) (_ *Examined, err error) {
	x := &Examined{Request: request}
	finding, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if x.img, x.topic, err = r.erasable(finding, request.Topic); err != nil {
		return nil, err
	}
	if x.List.Terms() != nil {
		x.List = x.List.WithSchemas(ctx, r.options.Schemas(x.topic), x.Topic, x.Undecodable == EraseUndecodable)
	}
	x.read = x.List.Terms() != nil || r.needsRevivalCheck(x.img, x.topic.ID, x.List)
	return x, retry.Do(finding, untilFinal(), func() (err error) {
		x.ends, err = r.highWatermarks(finding, x.topic.ID)
		return err
	})
}

// Examine checks that a request may be started, and changes nothing. It reads the whole topic for an erasure by terms,
// and the listed partitions of a compacted topic for one by offsets. See IsRefusal for its errors.
func (r *Eraser) Examine(ctx context.Context, request Request) (*Examined, error) {
	x, err := r.begin(ctx, request)
	if err != nil {
		return nil, err
	}
	ctx = objectstore.WithFlow(ctx, dryRunFlow{})
	if x.read {
		leave, err := r.enterCounting(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	var found Estimate
	if x.List.Terms() != nil {
		if found, err = r.count(ctx, x); err != nil {
			return nil, err
		}
		if len(found.Obstacles) > 0 {
			return nil, refuse("some records cannot be searched: %s", found.Obstacles[0])
		}
	}
	if err := r.check(ctx, x, &found); err != nil {
		return nil, err
	}
	x.List, err = r.identify(ctx, x.img, x.topic, x.Request)
	return x, err
}

// check returns the first reason to refuse a request, and adds to its Unreached and Notes. found is the result of count
// for an erasure by terms.
func (r *Eraser) check(ctx context.Context, x *Examined, found *Estimate) (err error) {
	r.noteReach(x)
	switch {
	case x.List.ByOffset():
		err = x.checkOffsets()
	case x.List.Terms() != nil:
		err = x.checkHasTerm(found)
		if err == nil {
			err = x.checkTable()
		}
		if err == nil {
			err = x.checkUndecodable(found)
		}
		if x.Undecodable == KeepUndecodable && found.Undecodable > 0 {
			x.Unreached = append(slices.Clip(x.Unreached), human.Count(int(found.Undecodable), "record")+
				" of the topic that could not be decoded, and that the order has kept")
		}
	}
	if err == nil && r.needsRevivalCheck(x.img, x.topic.ID, x.List) {
		err = r.checkRevivals(ctx, x.topic.ID, x.List, x.ends)
	}
	return err
}

// checkOffsets refuses offsets that the topic has never had. A table may have rows there if the log has lost records.
func (x *Examined) checkOffsets() error {
	const advice = "the file was evidently made for another topic, so search this one again"
	if reusesOffsets(x.img, x.topic.ID) {
		return nil
	}
	if last := x.List.LastPartition(); int(last) >= len(x.ends) {
		return refuse("the file lists partition %d, but topic %s has %s: %s", last, x.Topic,
			human.Count(len(x.ends), "partition"), advice)
	}
	for i, covered := range x.ends {
		if _, to := x.List.Span(int32(i)); to > covered.End {
			return refuse("the file lists %d:%d, but that partition of topic %s ends at offset %d: %s", i, to-1, x.Topic,
				covered.End, advice)
		}
	}
	return nil
}

func (x *Examined) checkHasTerm(found *Estimate) error {
	if found.withTerm > 0 {
		return nil
	}
	advice := "check the names and their letter case, or leave out the topic"
	if found.Undecodable > 0 {
		advice = undecodableText(found)
	}
	return refuse("no record has %s: %s", term.Describe(x.List.Terms()), advice)
}

func (x *Examined) checkUndecodable(found *Estimate) error {
	if found.Undecodable == 0 || x.Undecodable != "" {
		return nil
	}
	return refuse("%s. Such records may have the values too: add --undecodable erase or --undecodable keep",
		undecodableText(found))
}

func undecodableText(found *Estimate) string {
	first := found.Examples[0]
	return fmt.Sprintf("%s cannot be decoded, such as %d:%d (%s)", human.Count(int(found.Undecodable), "record"),
		first.Partition, first.Offset, first.Reason)
}

// needsRows reports whether the request names a field that the topic's table may have converted.
func (x *Examined) needsRows() bool {
	export := settings.ExportOf(x.topic.Configs)
	return x.List.Terms() != nil && len(x.List.Spellings()) > 0 && export.Table != "" && export.Schema != "raw"
}

// checkTable refuses fields by which the rows of the topic's table cannot be found.
func (x *Examined) checkTable() error {
	export := settings.ExportOf(x.topic.Configs)
	var absent, present []string
	for _, s := range x.List.Spellings() {
		field := term.Term{Path: s.Path}.Field()
		switch path := tableoption.RowPath(export.Schema, export.Mode, s.Path); {
		case path == nil:
			absent = append(absent, field)
		case s.Packed && export.Table != "" && export.Schema != "raw":
			return refuse("table %s has only the bytes of the google.protobuf.Any with the field %s, so its rows cannot be "+
				"found: erase by key or header", export.Table, field)
		case x.Table.Excludes != nil && x.Table.Excludes(path):
			return refuse("table %s excludes the field %s, so its rows cannot be found: erase by key or header, or unset "+
				"%s and delete the table", export.Table, field, settings.ExportTable)
		default:
			present = append(present, field)
		}
	}
	if len(absent) > 0 && len(present) == 0 {
		return refuse("the rows of table %s lack the field %s, which is outside the payload or the new row of an event: "+
			"name a field within them too, or erase by key", export.Table, absent[0])
	}
	return nil
}
