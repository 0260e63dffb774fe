package testbed

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// SchemasTopic is the topic of the schema registry.
const SchemasTopic = "_schemas"

// ServeRegistry gives nodes a registry listener from their next start on.
func (c *Cluster) ServeRegistry(ids ...int) {
	for _, id := range ids {
		c.Member(id).Settings = append(c.Member(id).Settings, "firn.registry.listener="+HostName(id)+":8081")
	}
}

// RegistryTransport connects to a node's registry, whatever the host of a URL is.
func (c *Cluster) RegistryTransport(id int, secure *tls.Config) sr.ClientOpt {
	return sr.HTTPClient(&http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: secure,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.Network.Host(ClientHost).Dial(ctx, HostName(id)+":8081")
		},
	}})
}

// RegistryAt returns a client of a node's registry.
func (c *Cluster) RegistryAt(id int, options ...sr.ClientOpt) *sr.Client {
	defaults := []sr.ClientOpt{sr.URLs("http://" + HostName(id) + ":8081"), c.RegistryTransport(id, nil)}
	return Try(sr.NewClient(append(defaults, options...)...)).OrFail(c.T)
}

// NamedSchema returns one of many compatible schemas.
func NamedSchema(name string) sr.Schema {
	return sr.Schema{Schema: `{"type":"record","name":"r","fields":[{"name":"` + name + `","type":"int","default":0}]}`}
}

// TryRegister registers NamedSchema under the subject of that name.
func (c *Cluster) TryRegister(node int, name string) (int, error) {
	return c.RegistryAt(node).RegisterSchema(c.Ctx(), name, NamedSchema(name), -1, -1)
}

// RegistersAs checks the id that TryRegister returns.
func (c *Cluster) RegistersAs(node int, name string, want int) {
	c.Helper()
	if id, err := c.TryRegister(node, name); id != want || err != nil {
		c.Fatalf("node %d registers %s as %d, want %d: %v", node, name, id, want, err)
	}
}

// ExpectSubjects checks a node's subjects, including soft-deleted ones.
func (c *Cluster) ExpectSubjects(node int, want ...string) {
	c.Helper()
	got, err := c.RegistryAt(node).Subjects(sr.WithParams(c.Ctx(), sr.ShowDeleted))
	if err != nil || !slices.Equal(got, want) {
		c.Fatalf("node %d has the subjects %v, want %v: %v", node, got, want, err)
	}
}
