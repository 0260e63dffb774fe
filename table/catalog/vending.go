package catalog

import (
	"net/http"
	"slices"
	"strings"
)

const delegationHeader = "X-Iceberg-Access-Delegation"

// asksForCredentials reports whether firn should request vended credentials, which it does unless the properties set S3
// keys or the delegation header. Azure and Google credentials do not prevent the request, because the table's cloud is
// not known yet; sourceOf prefers them later.
func (c config) asksForCredentials() bool {
	for name := range c {
		if strings.EqualFold(name, "header."+delegationHeader) {
			return false
		}
	}
	return c[accessKeyID] == ""
}

// vending returns a copy of c whose requests ask the catalog to vend storage credentials. It returns c itself if
// c.wantsCredentials is false.
func (c *client) vending() *client {
	if !c.wantsCredentials {
		return c
	}
	asking := *c
	asking.headers = c.headers.Clone()
	asking.headers.Set(delegationHeader, "vended-credentials")
	return &asking
}

// withCredentials calls send, which loads or creates the table, with a client that requests vended credentials if they
// are wanted. A catalog that cannot vend them may reject the whole request, as Polaris does without STS. send is then
// called again with a plain client.
func (r *rest) withCredentials(send func(*client) error) error {
	if !r.client.wantsCredentials || r.cannotVend.Load() {
		return send(r.client)
	}
	err := send(r.client.vending())
	if !slices.Contains([]int{
		http.StatusBadRequest, http.StatusForbidden, http.StatusUnprocessableEntity, http.StatusNotImplemented,
	}, statusOf(err)) {
		return err
	}
	if err := send(r.client); err != nil {
		return err
	}
	r.cannotVend.Store(true)
	r.deps.Logger.Warn("failed to get credentials from the catalog; using those of the environment", "err", err)
	return nil
}
