//go:build release

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/firnlog/firn/integration/launch"
)

// addGuestListeners enables the authorizer, and returns each node's address for the user guest. Everyone else is
// anonymous, and a super user.
func (f *fleet) addGuestListeners() (addresses []string) {
	ports, err := launch.FreePorts(f.t.Context(), len(f.nodes))
	if err != nil {
		f.t.Fatal(err)
	}
	for i, port := range ports {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
		for j, setting := range f.settings[i] {
			switch name, _, _ := strings.Cut(setting, "="); name {
			case "listeners":
				f.settings[i][j] += ",GUESTS://" + addresses[i]
			case "listener.security.protocol.map":
				f.settings[i][j] += ",GUESTS:SASL_PLAINTEXT"
			}
		}
		f.settings[i] = append(f.settings[i], "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			fmt.Sprintf("listener.name.guests.plain.sasl.jaas.config="+
				"org.apache.kafka.common.security.plain.PlainLoginModule required user_guest=%q;", guestPassword))
	}
	return addresses
}

// describeAsGuest returns the error that a node's metadata has for a topic.
func describeAsGuest(ctx context.Context, address, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address),
		kgo.SASL(plain.Auth{User: "guest", Pass: guestPassword}.AsMechanism()))
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// moveGuestACL lets guest describe one topic instead of another.
func (u *user) moveGuestACL(from, to string) {
	u.t.Helper()
	acl := func(topic string) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:guest").AllowHosts("*").Topics(topic).Operations(kadm.OpDescribe).
			ResourcePatternType(kadm.ACLPatternLiteral)
	}
	u.await("the ACL is moved", func(ctx context.Context) bool {
		created, errCreate := u.admin.CreateACLs(ctx, acl(to))
		deleted, errDelete := u.admin.DeleteACLs(ctx, acl(from))
		return errCreate == nil && errDelete == nil && created[0].Err == nil && deleted[0].Err == nil
	})
}

// Upgrade and ACLs: nodes of 0.8 and of this tree enforce the ACLs that the others create and delete.
func TestUnderLoadBothReleasesEnforceEachOthersACLs(t *testing.T) {
	f := newFleet(t)
	guests := f.addGuestListeners()
	f.start(*latestBinary, 1, 2, 3)
	l := startLoad(t, 3, f.address(1), f.address(2), f.address(3))
	l.awaitVoters(len(f.nodes))
	allowed, denied := localTopic, tieredTopic
	expect := func() {
		t.Helper()
		for _, address := range guests {
			l.await(address+" allows only "+allowed, func(ctx context.Context) bool {
				return describeAsGuest(ctx, address, allowed) == nil &&
					errors.Is(describeAsGuest(ctx, address, denied), kerr.TopicAuthorizationFailed)
			})
		}
	}
	swap := func() {
		t.Helper()
		allowed, denied = denied, allowed
		l.moveGuestACL(denied, allowed)
		expect()
	}
	swap()
	for _, step := range []struct {
		binary string
		ids    []int
	}{
		{f.today, []int{1, 2}}, {f.today, []int{3}}, {*latestBinary, []int{3, 1}}, {f.today, []int{1, 3}},
	} {
		f.replace(l, step.binary, step.ids...)
		expect()
		swap()
	}
	l.raise()
	expect()
	swap()
	l.end()
}
