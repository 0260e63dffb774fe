package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/invariant"
)

const (
	// MinRequestSize is the smallest frame that can hold a request header: key, version, correlation id.
	MinRequestSize = 8
	// PrefixSize is how many bytes of a frame CheckPrefix needs: key and version.
	PrefixSize = 4
)

// UnsupportedVersionError means that a client used an API or a version that this broker does not serve. No response can
// be encoded for it, so the connection is closed, as in Kafka.
type UnsupportedVersionError struct{ Key, Version int16 }

func (e *UnsupportedVersionError) Error() string {
	api, ok := LookupAPI(e.Key)
	if !ok {
		return fmt.Sprintf("request with unknown API key %d (version %d)", e.Key, e.Version)
	}
	return fmt.Sprintf("%s request with unsupported version %d: versions %d to %d are supported",
		api.Name, e.Version, api.ServedFrom, api.Max)
}

// CheckPrefix validates a frame by its size and its first PrefixSize bytes, before memory is reserved for the rest. The
// API version must be served, and the frame must not exceed the API's MaxRequestBytes. An ApiVersions request with a
// newer version than this broker supports is accepted.
func CheckPrefix(prefix []byte, frameSize int32) error {
	if len(prefix) < PrefixSize || frameSize < MinRequestSize {
		return &MalformedError{Key: -1, Version: -1, What: "frame is shorter than a request header"}
	}
	key, version := int16(binary.BigEndian.Uint16(prefix)), int16(binary.BigEndian.Uint16(prefix[2:]))
	api, ok := LookupAPI(key)
	if !ok || !api.Serves(version) && !beyondApiVersions(key, version) {
		return &UnsupportedVersionError{Key: key, Version: version}
	}
	if api.MaxRequestBytes > 0 && frameSize > api.MaxRequestBytes {
		what := fmt.Sprintf("%d bytes exceeds this API's limit of %d", frameSize, api.MaxRequestBytes)
		return &MalformedError{Key: key, Version: version, What: what}
	}
	return nil
}

// beyondApiVersions reports whether a client asks for ApiVersions in a version that did not exist when this broker
// was built. Only ApiVersions must get a response in any version.
func beyondApiVersions(key, version int16) bool {
	return key == KeyApiVersions && version > mustAPI(KeyApiVersions).Max
}

func mustAPI(key int16) API {
	api, ok := LookupAPI(key)
	if !ok {
		invariant.Fail("API key %d is not in the table", key)
	}
	return api
}

// ParseHeader parses the request header of a frame (without its length prefix). It checks that the API key and version
// are supported before parsing further. The errors are *UnsupportedVersionError and *MalformedError; both mean that the
// connection must be closed. The request's Body aliases frame.
func ParseHeader(frame []byte) (Request, error) {
	var req Request
	err := ParseHeaderInto(&req, frame, "")
	return req, err
}

// ParseHeaderInto is like ParseHeader, but fills in req. knownClientID is the client id of the connection's previous
// request. It rarely changes, and reusing the string saves an allocation per request.
func ParseHeaderInto(req *Request, frame []byte, knownClientID string) error {
	if err := CheckPrefix(frame, int32(min(len(frame), 1<<31-1))); err != nil {
		return err
	}
	c := cursor{data: frame}
	req.Key, req.Version, req.CorrelationID = c.int16(), c.int16(), c.int32()
	if beyondApiVersions(req.Key, req.Version) {
		req.UnsupportedVersion = true
		return nil
	}
	// The client id keeps its two-byte length in flexible headers too.
	clientID := c.string(false, nullable)
	if mustAPI(req.Key).Flexible(req.Version) {
		c.skipTags()
	}
	if !c.ok() {
		return &MalformedError{Key: req.Key, Version: req.Version, What: "header: " + c.failure}
	}
	req.ClientID = knownClientID
	if string(clientID) != knownClientID {
		req.ClientID = string(clientID)
	}
	req.Body = frame[c.position:]
	return nil
}
