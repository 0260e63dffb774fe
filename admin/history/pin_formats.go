package history

import (
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// formats lists the optional data formats, such as view.FormatPacked, that the client requesting a pin can read.
type formats []string

// formatsOf parses the query parameter `formats`. Unknown formats are accepted, because a newer client may send them.
func formatsOf(r *http.Request) formats { return strings.Split(r.URL.Query().Get("formats"), ",") }

// check returns an error if the manifest items of a pinned range need a format that the client does not support. Every
// release of `firn export` then falls back to reading from the brokers.
func (f formats) check(tier *image.TierState, items []command.Item) error {
	if command.HasPacked(items) {
		if err := f.need(view.FormatPacked); err != nil {
			return err
		}
	}
	// A range starts at or above the first visible offset, so only its first item can contain hidden records.
	if len(items) > 0 && max(items[0].Summary().BaseOffset, tier.Start) < tier.VisibleStart() {
		return f.need(view.FormatHidden)
	}
	return nil
}

func (f formats) need(format string) error {
	if slices.Contains(f, format) {
		return nil
	}
	return call.Reject(http.StatusConflict, "the range has %s data, which this client does not read: upgrade the client "+
		"or read from the brokers (a client that reads it requests POST %s?formats=%s)", format, view.PathPins, format)
}
