package history

import (
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
)

// formats are the optional formats that the client of a pin reads, such as view.FormatPacked.
type formats []string

// formatsOf reads the parameter `formats`. Unknown ones are those of a newer client.
func formatsOf(r *http.Request) formats { return strings.Split(r.URL.Query().Get("formats"), ",") }

// need rejects a client that does not read a format. `firn export` of all releases then reads from the brokers.
func (f formats) need(format string) error {
	if slices.Contains(f, format) {
		return nil
	}
	return call.Refuse(http.StatusConflict, "the range has %s data, which this client does not read: upgrade the client "+
		"or read from the brokers (a client that reads it requests POST %s?formats=%s)", format, view.PathPins, format)
}
