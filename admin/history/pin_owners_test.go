package admin

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// storedPins keep pins as the metadata does.
type storedPins struct {
	all       []view.PinStatus
	meanwhile func() // runs once, before the next pin is stored
}

func (p *storedPins) Pin(_ context.Context, id kafka.UUID, topic *image.Topic, _ []command.PartitionRange, _ time.Duration) (view.Pin, error) {
	if run := p.meanwhile; run != nil {
		p.meanwhile = nil
		run()
	}
	if len(p.all) == command.MaxPins {
		return view.Pin{}, kafka.PolicyViolation
	}
	p.all = append(p.all, view.PinStatus{ID: id.Hex(), TopicID: topic.ID.String()})
	return view.Pin{ID: id.Hex()}, nil
}

func (p *storedPins) Unpin(_ context.Context, id kafka.UUID) error {
	p.all = slices.DeleteFunc(p.all, func(pin view.PinStatus) bool { return pin.ID == id.Hex() })
	return nil
}

func (p *storedPins) Extend(context.Context, kafka.UUID, time.Duration) error { return nil }
func (p *storedPins) List() ([]view.PinStatus, error)                         { return slices.Clone(p.all), nil }

// serverOfReaders lets every user read the topic cold, and root do everything.
func serverOfReaders() (*Server, *storedPins) {
	img := image.Empty().WithACL(access.ACL{
		Principal: "User:*", Operation: access.Read, Resource: acl.Topic("cold"), Host: "*",
		Pattern: access.Literal, Permission: access.Allow,
	})
	policy, pins := acl.Policy{Enabled: true, SuperUsers: []string{"User:root"}}, &storedPins{}
	s, _ := serverWith(Access{Logins: everyone{}, Authorizer: acl.NewAuthorizer(policy, func() *image.Image { return img }, nil)})
	s.options.Pins = pins
	return s, pins
}

func takePin(s *Server, user string) int { return callAs(s, "POST "+view.PathPins, user, "").Code }

func TestF183EachUserHasAShareOfThePinsAndAdministratorsAReserve(t *testing.T) {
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

func TestF183ConcurrentRequestsDoNotExceedTheShareOfPins(t *testing.T) {
	s, pins := serverOfReaders()
	for range maxUserPins - 1 {
		takePin(s, "a")
	}
	pins.meanwhile = func() { takePin(s, "a") }
	if status := takePin(s, "a"); status != http.StatusConflict || len(pins.all) != maxUserPins {
		t.Errorf("status %d, and %d pins", status, len(pins.all))
	}
}

func TestF183OnlyItsOwnerOrAnAdministratorChangesAPin(t *testing.T) {
	for _, method := range []string{"POST", "DELETE"} {
		for user, want := range map[string]int{"a": 200, "root": 200, "b": 403} {
			s, pins := serverOfReaders()
			takePin(s, "a")
			if got := callAs(s, method+" "+view.PathPins+"/"+pins.all[0].ID, user, ""); got.Code != want {
				t.Errorf("%s as %s: %d %s", method, user, got.Code, got.Body)
			}
		}
	}
}
