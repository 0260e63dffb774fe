package tagged

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// probeTag is the field of ApiVersions with which a drill asks whether a broker's object store has a probe object. A
// request has the probe's id, and a response a Sighting.
const probeTag = 10_001

// Sighting is what a broker says about a probe.
type Sighting byte

// The sightings, in ascending order of what they prove.
const (
	ProbeIgnored Sighting = iota // the response has no field, as from release 0.7
	ProbeFailed                  // the object store did not respond
	ProbeAbsent
	ProbePresent
)

// AskProbe makes a request ask for a probe.
func AskProbe(request *kmsg.ApiVersionsRequest, id kafka.UUID) {
	request.UnknownTags.Set(probeTag, id[:])
}

// ProbeAsked returns the id that AskProbe put into a request.
func ProbeAsked(request *kmsg.ApiVersionsRequest) (id kafka.UUID, asked bool) {
	value := kafka.Tagged(&request.UnknownTags, probeTag)
	copy(id[:], value)
	return id, len(value) == len(id)
}

// TellSighting adds the result of a probe to a response.
func TellSighting(response *kmsg.ApiVersionsResponse, sighting Sighting) {
	response.UnknownTags.Set(probeTag, []byte{byte(sighting)})
}

// SightingIn returns what TellSighting added. An unknown value counts as ProbeFailed.
func SightingIn(response *kmsg.ApiVersionsResponse) Sighting {
	switch value := kafka.Tagged(&response.UnknownTags, probeTag); {
	case len(value) == 0:
		return ProbeIgnored
	case Sighting(value[0]) > ProbePresent:
		return ProbeFailed
	default:
		return Sighting(value[0])
	}
}
