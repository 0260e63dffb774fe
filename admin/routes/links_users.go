package routes

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// credentialsPerCommand limits the credentials in one AlterCredentials command, to keep metadata log entries small.
const credentialsPerCommand = 500

// users imports the SCRAM credentials in the request body, which come from a link's source cluster. It writes them to
// the metadata directly, because AlterUserScramCredentials needs the salted password, which no cluster stores.
func (a *Links) users(r *http.Request, c *call.Caller) (shown view.LinkUserResults, err error) {
	var request view.LinkUsers
	if err := call.Read(r, &request); err != nil {
		return shown, err
	}
	link, err := a.stored(r)
	if err != nil {
		return shown, err
	}
	plan, shown, err := planUsers(a.Metadata.Image(), request)
	if err != nil {
		return shown, call.Reject(http.StatusBadRequest, "no user was added: %w", err)
	}
	for chunk := range slices.Chunk(plan.Set, credentialsPerCommand) {
		if _, err := a.Metadata.Propose(r.Context(), command.AlterCredentials{Set: chunk}); err != nil {
			return shown, fmt.Errorf("failed to store some of the users: %w", err)
		}
		for _, credential := range chunk {
			c.Audit("user set", "user", credential.User, "mechanism", credential.Mechanism.String(), "link", link.Name)
		}
	}
	for chunk := range slices.Chunk(plan.Remove, credentialsPerCommand) {
		if _, err := a.Metadata.Propose(r.Context(), command.AlterCredentials{Remove: chunk}); err != nil {
			return shown, fmt.Errorf("failed to delete some of the replaced credentials: %w", err)
		}
		for _, id := range chunk {
			c.Audit("user deleted", "user", id.User, "mechanism", id.Mechanism.String(), "link", link.Name)
		}
	}
	return shown, nil
}

// planUsers returns the credentials to store and to delete, and the result for each. A local user whose credentials
// differ from the source's may be a different person, so none of the source's credentials are imported for that user,
// even for another mechanism. With request.Replace, the user gets exactly the source's credentials instead.
func planUsers(img *image.Image, request view.LinkUsers) (plan command.AlterCredentials, shown view.LinkUserResults,
	err error,
) {
	credentials, wanted := []access.Credential{}, map[access.CredentialID]access.Credential{}
	for _, given := range request.Credentials {
		credential, err := decodeCredential(given)
		if _, twice := wanted[credential.ID()]; twice && err == nil {
			err = errors.New("it appears twice")
		}
		if err != nil {
			return plan, shown, fmt.Errorf("user %.100q: %w", given.User, err)
		}
		credentials, wanted[credential.ID()] = append(credentials, credential), credential
	}
	shown.Users = []view.LinkUserResult{}
	for _, credential := range credentials {
		differs := func(mechanism access.Mechanism) bool {
			stored, found := img.Credential(credential.User, mechanism)
			return found && !reflect.DeepEqual(stored, wanted[stored.ID()])
		}
		result := view.LinkUserResult{User: credential.User, Mechanism: credential.Mechanism.String()}
		switch _, found := img.Credential(credential.User, credential.Mechanism); {
		case found && !differs(credential.Mechanism):
			result.Result = view.LinkUserUnchanged
		case !request.Replace && slices.ContainsFunc(mechanisms(), differs):
			result.Result = view.LinkUserSkipped
		case found:
			result.Result, plan.Set = view.LinkUserReplaced, append(plan.Set, credential)
		default:
			result.Result, plan.Set = view.LinkUserAdded, append(plan.Set, credential)
		}
		shown.Users = append(shown.Users, result)
		for _, mechanism := range mechanisms() {
			id := access.CredentialID{User: credential.User, Mechanism: mechanism}
			if _, given := wanted[id]; request.Replace && !given && differs(mechanism) {
				plan.Remove = append(plan.Remove, id)
				shown.Users = append(shown.Users,
					view.LinkUserResult{User: id.User, Mechanism: mechanism.String(), Result: view.LinkUserDeleted})
			}
		}
	}
	return plan, shown, nil
}

func decodeCredential(given view.LinkCredential) (access.Credential, error) {
	mechanism, err := access.ParseName(given.Mechanism, mechanisms())
	decode := func(text string) []byte {
		data, invalid := base64.StdEncoding.DecodeString(text)
		if invalid != nil {
			err = errors.New("the salt and the keys must be in base64")
		}
		return data
	}
	credential := access.Credential{
		User: given.User, Mechanism: mechanism, Iterations: given.Iterations, Salt: decode(given.Salt),
		StoredKey: decode(given.StoredKey), ServerKey: decode(given.ServerKey),
	}
	if err != nil {
		return credential, err
	}
	return credential, credential.Validate()
}
