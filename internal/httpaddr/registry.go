package httpaddr

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// registryTag follows the tag of package brokerinfo.
const registryTag = 10_002

// RegistryFor is For, for the listener of the schema registry.
func (l Listener) RegistryFor(brokerHost string, local, remote netip.Addr) Place {
	return l.place("schema registry", "firn.registry.listener", brokerHost, local, remote)
}

// RegistryRequest asks a broker for the place of its schema registry.
func RegistryRequest() *kmsg.DescribeClusterRequest { return requestWith(registryTag) }

// AsksForRegistry reports whether a request is a RegistryRequest.
func AsksForRegistry(request *kmsg.DescribeClusterRequest) bool {
	return field(&request.UnknownTags, registryTag) != nil
}

// TellRegistry adds the place of the schema registry to a response.
func (p Place) TellRegistry(response *kmsg.DescribeClusterResponse) { p.addTo(response, registryTag) }

// ToldRegistry returns the place of the schema registry in a response.
func ToldRegistry(response *kmsg.DescribeClusterResponse) (place Place, found bool) {
	return placeIn(response, registryTag)
}
