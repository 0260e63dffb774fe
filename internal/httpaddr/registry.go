package httpaddr

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// registryTag is the tagged field for the schema registry's address. Package tagged uses 10,001.
const registryTag = 10_002

// RegistryFor is like For, but l is the listener of the schema registry.
func (l Listener) RegistryFor(brokerHost string, local, remote netip.Addr) Place {
	return l.place("schema registry", "firn.registry.listener", brokerHost, local, remote)
}

// RegistryRequest returns a DescribeCluster request that also asks for the address of the schema registry.
func RegistryRequest() *kmsg.DescribeClusterRequest { return requestWith(registryTag) }

// AsksForRegistry reports whether a request is a RegistryRequest.
func AsksForRegistry(request *kmsg.DescribeClusterRequest) bool {
	return kafka.Tagged(&request.UnknownTags, registryTag) != nil
}

// TellRegistry adds the address of the schema registry to a response.
func (p Place) TellRegistry(response *kmsg.DescribeClusterResponse) { p.addTo(response, registryTag) }

// RegistryPlaceFrom returns the address of the schema registry in a response.
func RegistryPlaceFrom(response *kmsg.DescribeClusterResponse) (place Place, found bool) {
	return placeIn(response, registryTag)
}
