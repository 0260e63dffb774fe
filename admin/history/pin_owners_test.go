package history

import (
	"context"
	"net/http"
	"slices"
	"testing"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// storedPins keep pins as the metadata does.
type storedPins struct {
	fakeMetadata
	all       []command.Pin
	meanwhile func() // runs once, before the next pin is stored
}

func (p *storedPins) Propose(_ context.Context, cmd command.Command) (any, error) {
	switch cmd := cmd.(type) {
	case command.PinSnapshot:
		if run := p.meanwhile; run != nil {
			p.meanwhile = nil
			run()
		}
		if len(p.all) == command.MaxPins {
			return nil, kafka.PolicyViolation
		}
		p.all = append(p.all, cmd.Pin)
	case command.Unpin:
		p.all = slices.DeleteFunc(p.all, func(pin command.Pin) bool { return pin.ID == cmd.ID })
	}
	return nil, nil
}

func (p *storedPins) ElapsedMs() int64             { return 0 }
func (p *storedPins) Pins() ([]command.Pin, error) { return slices.Clone(p.all), nil }

// pinServer returns the status of a user's request to a path below view.PathPins.
type pinServer func(user, method, path string) int

// serverOfReaders lets every user read the topic cold, and root do everything.
func serverOfReaders() (pinServer, *storedPins) {
	img := image.Empty().WithACL(access.ACL{
		Principal: "User:*", Operation: access.Read, Resource: acl.Topic("cold"), Host: "*",
		Pattern: access.Literal, Permission: access.Allow,
	})
	policy, pins := acl.Policy{Enabled: true, SuperUsers: []string{"User:root"}}, &storedPins{}
	rules := call.Rules{Authorizer: acl.NewAuthorizer(policy, func() *image.Image { return img }, nil)}
	cluster := pins.Image()
	routes := (&Pins{Image: func() *image.Image { return cluster }, Metadata: pins, Collect: func() {}, Leaders: pins.leaders()}).Routes()
	return func(user, method, path string) int {
		status, _ := serve(routes, call.NewCaller(audit.Who{Principal: "User:" + user}, rules, "", nil), method, view.PathPins+path)
		return status
	}, pins
}

func takePin(s pinServer, user string) int { return s(user, http.MethodPost, "") }

func TestEachUserHasAShareOfThePinsAndAdministratorsAReserve(t *testing.T) {
	s, _ := serverOfReaders()
	for _, c := range []struct {
		user string
		want int
	}{{"a", 256}, {"b", 256}, {"c", 256}, {"d", 128}, {"e", 0}, {"root", 128}} {
		taken := 0
		for takePin(s, c.user) == http.StatusOK {
			taken++
		}
		if status := takePin(s, c.user); taken != c.want || status != http.StatusConflict {
			t.Fatalf("%s gets %d pins and then status %d, want %d pins", c.user, taken, status, c.want)
		}
	}
}

func TestConcurrentRequestsDoNotExceedTheShareOfPins(t *testing.T) {
	s, pins := serverOfReaders()
	for range maxUserPins - 1 {
		takePin(s, "a")
	}
	pins.meanwhile = func() { takePin(s, "a") }
	if status := takePin(s, "a"); status != http.StatusConflict || len(pins.all) != maxUserPins {
		t.Errorf("status %d, and %d pins", status, len(pins.all))
	}
}

// ACLs and pins, bulk reads: a pin requires Read on the topic, and only its owner or an administrator renews or ends
// it. ACLs do not apply to reads from the bucket.
func TestOnlyItsOwnerOrAnAdministratorChangesAPin(t *testing.T) {
	for _, method := range []string{"POST", "DELETE"} {
		for user, want := range map[string]int{"a": 200, "root": 200, "b": 403} {
			s, pins := serverOfReaders()
			takePin(s, "a")
			if got := s(user, method, "/"+pins.all[0].ID.Hex()); got != want {
				t.Errorf("%s as %s: %d", method, user, got)
			}
		}
	}
}
