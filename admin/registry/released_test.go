package registry

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/testing/released"
)

// Serializers and scripts call these routes of the registry's listener.
func TestReleasedRegistryRoutesStay(t *testing.T) {
	served := map[string]string{}
	for _, route := range New(nil, nil).WithIdentity(func() string { return "" }, "").routes {
		served[route.method+" /"+strings.Join(route.path, "/")] = "served"
	}
	released.Check(t, "registry-routes", served)
}
