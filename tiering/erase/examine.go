package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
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
	Found Estimate // empty for keys and offsets, except in a dry run

	img   *image.Image
	topic *image.Topic
	ends  []image.ErasedPartition // the high watermarks when the request was received
	read  bool                    // whether a check depends on the records below ends, so that no others may be erased
	// olderRows is true if the topic's table may have rows of records that the topic no longer has.
	olderRows bool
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
		choices := keylist.Choices{EraseUndecodable: x.Undecodable == EraseUndecodable, Unrelated: x.Unrelated}
		x.List = x.List.WithSchemas(ctx, r.options.Schemas(x.topic), x.Topic, choices)
	}
	export := settings.ExportOf(x.topic.Configs)
	x.olderRows = export.Table != "" && (r.isCompacted(x.img, x.topic.ID) && export.Mode == "append" || x.hasOlderRows())
	x.read = x.List.Terms() != nil || r.needsRevivalCheck(x.img, x.topic.ID, x.List)
	return x, retry.Do(finding, untilFinal(), func() (err error) {
		x.ends, err = r.highWatermarks(finding, x.topic.ID)
		return err
	})
}

// Examine checks that a request may be started, and changes nothing. It reads the whole topic for an erasure by terms,
// and the listed partitions of a compacted topic for one by offsets. See IsRefusal for its errors. The caller must also
// pass the results for all topics of an order to CheckMatches.
func (r *Eraser) Examine(ctx context.Context, request Request) (*Examined, error) {
	x, err := r.begin(ctx, request)
	if err != nil {
		return nil, err
	}
	return x, r.examine(ctx, x, x.List.Terms() != nil)
}

// examine has all checks of an order and of its dry run. If counts is true, it first reads the topic into x.Found.
func (r *Eraser) examine(ctx context.Context, x *Examined, counts bool) (err error) {
	ctx = objectstore.WithFlow(ctx, dryRunFlow{})
	if x.read || counts {
		leave, err := r.enterCounting(ctx)
		if err != nil {
			return err
		}
		defer leave()
	}
	if counts {
		if err := r.count(ctx, x); err != nil {
			return err
		}
	}
	x.noteReach()
	switch {
	case x.List.ByOffset():
		err = x.checkOffsets()
	case x.List.Terms() != nil:
		err = x.checkValues()
	}
	if err == nil {
		err = r.checkNewest(ctx, x)
	}
	if err != nil {
		return err
	}
	list, err := r.identify(ctx, x.img, x.topic, x.Request)
	if err != nil {
		return err
	}
	x.List = list
	if list.Terms() != nil && len(list.Encode()) > keylist.MaxBytes {
		return refuse("the values and the topic's schemas take more than %d bytes: split the file", keylist.MaxBytes)
	}
	return nil
}
