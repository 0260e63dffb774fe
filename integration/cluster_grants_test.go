//go:build integration

package integration

import "github.com/firnlog/firn/integration/testbed"

// storingACLs adds the settings under which a cluster takes ACLs, and clients without a login may do everything.
func storingACLs(settings ...string) []string {
	return append(settings, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS")
}

// grantOneOfEach gives a user an ACL, a credential and a quota.
func (c *cluster) grantOneOfEach() testbed.Grants {
	known, client := testbed.Grants{}, c.client()
	defer client.Close()
	for _, kind := range testbed.GrantKinds() {
		must(c.t, known.Change(client, testbed.Grant{Kind: kind, User: "first"}))
	}
	return known
}

// expectGrants asks each node that runs.
func (c *cluster) expectGrants(known testbed.Grants) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	for _, id := range c.running() {
		if err := known.Compare(client.Broker(id)); err != nil {
			c.t.Errorf("node %d: %v", id, err)
		}
	}
}
