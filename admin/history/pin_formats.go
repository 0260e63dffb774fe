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

// formats are the optional formats that the client of a pin reads, such as view.FormatPacked.
type formats []string

// formatsOf reads the parameter `formats`. Unknown ones are those of a newer client.
func formatsOf(r *http.Request) formats { return strings.Split(r.URL.Query().Get("formats"), ",") }

// check rejects a client that does not read what the items of a pinned range contain. `firn export` of all releases
// then reads from the brokers.
func (f formats) check(tier *image.TierState, items []command.Item) error {
	if command.HasPacked(items) {
		if err := f.need(view.FormatPacked); err != nil {
			return err
		}
	}
	// A range starts at the shown start or above, so only its first item can have hidden records.
	if len(items) > 0 && max(items[0].Summary().BaseOffset, tier.Start) < tier.ShownStart() {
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
