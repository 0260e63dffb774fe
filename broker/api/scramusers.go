package api

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// describeUserSCRAMCredentials serves DescribeUserScramCredentials v0 (KIP-554). An empty user list means all users.
func (h *Handlers) describeUserSCRAMCredentials(req *wire.Request, request *kmsg.DescribeUserSCRAMCredentialsRequest,
) wire.Reply {
	var users []string
	times := map[string]int{}
	for _, user := range request.Users {
		times[user.Name]++
		if times[user.Name] == 1 {
			users = append(users, user.Name)
		}
	}
	return later(req, func(ctx context.Context) kmsg.Response {
		_ = h.options.Metadata.CatchUp(ctx) // without a controller, use the local image
		img := h.options.Metadata.Image()
		if len(users) == 0 {
			users = allUsers(img)
		}
		resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
		resp.ErrorMessage = new(string) // empty on success, as in Kafka
		for _, user := range users {
			resp.Results = append(resp.Results, describeUser(img, user, times[user]))
		}
		return resp
	})
}

func allUsers(img *image.Image) (users []string) {
	seen := map[string]bool{}
	for credential := range img.Credentials() {
		if !seen[credential.User] {
			seen[credential.User], users = true, append(users, credential.User)
		}
	}
	return users
}

func describeUser(img *image.Image, user string, timesNamed int) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: user, ErrorMessage: new(string)}
	if timesNamed > 1 {
		result.ErrorCode, result.ErrorMessage = fail(userTwice(user))
		return result
	}
	for _, mechanism := range []access.Mechanism{access.ScramSHA256, access.ScramSHA512} {
		if credential, found := img.Credential(user, mechanism); found {
			info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
			info.Mechanism, info.Iterations = int8(mechanism), credential.Iterations
			result.CredentialInfos = append(result.CredentialInfos, info)
		}
	}
	if len(result.CredentialInfos) == 0 {
		result.ErrorCode, result.ErrorMessage = fail(fmt.Errorf("user %q does not exist: %w", user, kafka.ResourceNotFound))
	}
	return result
}

func userTwice(user string) error {
	return fmt.Errorf("user %q appears more than once in the request: %w", user, kafka.DuplicateResource)
}

// userChange is the requested change of one user's credential.
type userChange struct {
	credential access.Credential // only User and Mechanism are set for a deletion
	deletion   bool
	err        error
}

// alterUserSCRAMCredentials serves AlterUserScramCredentials v0. The request is not forwarded to the controller,
// because its salted passwords are enough to log in. Only the keys derived from them leave this broker.
func (h *Handlers) alterUserSCRAMCredentials(req *wire.Request, request *kmsg.AlterUserSCRAMCredentialsRequest,
) wire.Reply {
	changes, who := userChanges(request), whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		err := h.commitUsers(ctx, who, changes)
		resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
		for _, change := range changes {
			if change.err == nil {
				change.err = err
			}
			result := kmsg.AlterUserSCRAMCredentialsResponseResult{User: change.credential.User}
			result.ErrorCode, result.ErrorMessage = fail(change.err)
			resp.Results = append(resp.Results, result)
		}
		return resp
	})
}

// userChanges returns one change for each user in a request. The result does not alias the request.
func userChanges(request *kmsg.AlterUserSCRAMCredentialsRequest) (changes []userChange) {
	places := map[string]int{}
	add := func(change userChange) {
		user := change.credential.User
		if place, twice := places[user]; twice {
			changes[place].err = userTwice(user)
		} else {
			places[user], changes = len(changes), append(changes, change)
		}
	}
	for _, one := range request.Deletions {
		credential := access.Credential{User: one.Name, Mechanism: access.Mechanism(one.Mechanism)}
		change := userChange{credential: credential, deletion: true}
		if one.Name == "" || credential.Mechanism != access.ScramSHA256 && credential.Mechanism != access.ScramSHA512 {
			// Validate reports a bad user or mechanism before the fields that a deletion lacks.
			change.err = credential.Validate()
		}
		add(change)
	}
	for _, one := range request.Upsertions {
		credential := login.WithKeys(access.Credential{
			User: one.Name, Mechanism: access.Mechanism(one.Mechanism), Iterations: one.Iterations, Salt: bytes.Clone(one.Salt),
		}, one.SaltedPassword)
		err := credential.Validate()
		if err == nil && len(one.SaltedPassword) == 0 { // anybody could log in with it
			err = fmt.Errorf("the salted password is empty: %w", kafka.UnacceptableCredential)
		}
		add(userChange{credential: credential, err: err})
	}
	return changes
}

// commitUsers atomically commits the changes that have no error, and returns the commit's error. It sets the err field
// of a change that deletes an unknown credential.
func (h *Handlers) commitUsers(ctx context.Context, who audit.Who, changes []userChange) error {
	// Commit an empty command first to bring the image up to date, so that an existing user is not reported as unknown.
	var cmd command.AlterCredentials
	if _, err := h.options.Metadata.Propose(ctx, cmd); err != nil {
		return err
	}
	img := h.options.Metadata.Image()
	for i, change := range changes {
		id := change.credential.ID()
		switch _, found := img.Credential(id.User, id.Mechanism); {
		case change.err != nil:
		case !change.deletion:
			cmd.Set = append(cmd.Set, change.credential)
		case found:
			cmd.Remove = append(cmd.Remove, id)
		default:
			changes[i].err = fmt.Errorf("user %q has no %s credential: %w", id.User, id.Mechanism, kafka.ResourceNotFound)
		}
	}
	if len(cmd.Set)+len(cmd.Remove) == 0 {
		return nil
	}
	_, err := h.options.Metadata.Propose(ctx, cmd)
	for _, id := range cmd.Remove {
		h.auditChange(who, err, "user deleted", "user", id.User, "mechanism", id.Mechanism.String())
	}
	for _, one := range cmd.Set {
		h.auditChange(who, err, "user set", "user", one.User, "mechanism", one.Mechanism.String())
	}
	return err
}
