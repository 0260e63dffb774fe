package routes

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/security/access"
)

func mechanisms() []access.Mechanism {
	return []access.Mechanism{access.ScramSHA256, access.ScramSHA512}
}

func (a *Security) users(r *http.Request, c *call.Caller) (shown view.Users, err error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return shown, err
	}
	byName, fits := map[string][]string{}, call.Search(r)
	for _, name := range a.PlainUsers {
		byName[name] = []string{"PLAIN"}
	}
	for credential := range a.Cluster.Image().Credentials() {
		byName[credential.User] = append(byName[credential.User], credential.Mechanism.String())
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		slices.Sort(byName[name])
		if fits(name) {
			shown.Users = append(shown.Users, view.User{
				Name: name, Mechanisms: byName[name], Super: slices.Contains(a.Authorizer.Policy().SuperUsers, "User:"+name),
			})
		}
	}
	shown.Alter = c.Change(access.Alter, acl.Cluster())
	shown.Users, shown.Page, err = call.List(r, shown.Users,
		call.Orders[view.User]{"name": call.ByText(func(u view.User) string { return u.Name })}, "name")
	return shown, err
}

func (a *Security) setUser(r *http.Request, c *call.Caller) (done view.Done, err error) {
	if err := c.Need(access.Alter, acl.Cluster()); err != nil { // authorize before the costly password hashing
		return done, err
	}
	var asked view.UserChange
	if call.Read(r, &asked) != nil || asked.Password == "" { // discard the decoding error, which may quote the password
		return done, call.Reject(http.StatusBadRequest, `a user is {"password":"…"}, and the password is not empty`)
	}
	wanted, name := mechanisms(), r.PathValue("name")
	if err := access.CheckUserName(name); err != nil {
		return done, call.Reject(http.StatusBadRequest, "%w", err)
	}
	if len(asked.Mechanisms) > 0 {
		wanted = nil
	}
	for _, word := range asked.Mechanisms {
		mechanism, err := access.ParseName(word, mechanisms())
		if err != nil {
			return done, err
		}
		wanted = append(wanted, mechanism)
	}
	slices.Sort(wanted)
	// One request per mechanism, because Kafka rejects a request that names a user twice.
	for _, mechanism := range slices.Compact(wanted) {
		credential, salted, err := login.SaltPassword(name, asked.Password, mechanism)
		if err != nil {
			return done, call.Reject(http.StatusBadRequest, "%w", err)
		}
		request := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		request.Upsertions = append(request.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: int8(mechanism), Iterations: credential.Iterations, Salt: credential.Salt,
			SaltedPassword: salted,
		})
		if err := alterUser(r, c, request); err != nil {
			return done, fmt.Errorf("set the password for %s: %w", mechanism, err)
		}
	}
	others := slices.DeleteFunc(a.stored(name), func(m access.Mechanism) bool { return slices.Contains(wanted, m) })
	if len(others) > 0 {
		return call.Done("Set the password of user %s. The old password is still valid for %s.", name, others[0])
	}
	return call.Done("Set the password of user %s.", name)
}

// stored returns the mechanisms for which a user has a SCRAM credential.
func (a *Security) stored(name string) []access.Mechanism {
	img := a.Cluster.Image()
	return slices.DeleteFunc(mechanisms(), func(mechanism access.Mechanism) bool {
		_, found := img.Credential(name, mechanism)
		return !found
	})
}

func (a *Security) removeUser(r *http.Request, c *call.Caller) (done view.Done, err error) {
	name := r.PathValue("name")
	if err := c.Need(access.Alter, acl.Cluster()); err != nil {
		return done, err
	}
	if err := call.Confirmed(r, name); err != nil {
		return done, err
	}
	stored, plain := a.stored(name), slices.Contains(a.PlainUsers, name)
	const inSettings = "it is defined in the nodes' sasl.jaas.config: remove it there, and restart them"
	switch {
	case len(stored) == 0 && plain:
		return done, call.Reject(http.StatusConflict, "user %q cannot be deleted here: "+inSettings, name)
	case len(stored) == 0:
		return done, call.Reject(http.StatusNotFound, "user %q does not exist", name)
	}
	for _, mechanism := range stored {
		request := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		request.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: name, Mechanism: int8(mechanism)}}
		if err := alterUser(r, c, request); err != nil {
			return done, fmt.Errorf("delete the password for %s: %w", mechanism, err)
		}
	}
	if plain {
		return call.Done("User %s can still authenticate with PLAIN, because "+inSettings+".", name)
	}
	return call.Done("Deleted user %s. Its ACLs and quotas remain.", name)
}

func alterUser(r *http.Request, c *call.Caller, request kmsg.Request) error {
	response, err := call.Ask[*kmsg.AlterUserSCRAMCredentialsResponse](r.Context(), c, c.Here(), 0, request)
	if err != nil {
		return err
	}
	answer, err := call.Only(response.Results)
	return cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage))
}
