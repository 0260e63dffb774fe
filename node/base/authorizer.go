package base

import (
	"fmt"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

const (
	authorizerSetting = "authorizer.class.name"
	// authorizedKey is set in the state database of a node whose last start had an authorizer.
	authorizedKey = "authorized"
)

// checkAuthorizer fails if this node would allow what has been denied so far, unless its settings ask for that. A
// dedicated controller is no exception, because its HTTP and controller listeners can change all metadata.
func (m *Metadata) checkAuthorizer() error {
	notes := m.State.Space(state.SpaceVerify)
	note, err := notes.Get([]byte(authorizedKey))
	if err != nil {
		return err
	}
	had, has := len(note) > 0, m.Authorizer != nil
	if !has && !m.Restoring {
		_, explicit := m.Config.Settings.Lookup(authorizerSetting)
		if reason := m.whyAuthorizer(had); reason != "" && !explicit {
			return fmt.Errorf("%s: set %s=%s and super.users; to allow all operations instead, set %[2]s to an empty value",
				reason, authorizerSetting, settings.StandardAuthorizer)
		}
		if count := m.Meta.Image().ACLCount(); count > 0 {
			m.Logger.Warn("the cluster has ACLs, but this node does not enforce them, because authorizer.class.name is empty",
				"acls", count)
		}
	}
	switch {
	case had == has:
		return nil
	case has:
		err = notes.Set([]byte(authorizedKey), []byte{1})
	default:
		err = notes.Delete([]byte(authorizedKey))
	}
	if err != nil {
		return err
	}
	return m.State.Flush()
}

// whyAuthorizer returns why this node needs an authorizer, or "". An authorizer without ACLs admits only super users.
// Another node's authorizer is a reason only for a new node, because a rollout reaches the others one at a time.
func (m *Metadata) whyAuthorizer(had bool) string {
	img := m.Meta.Image()
	if count := img.ACLCount(); count > 0 {
		return fmt.Sprintf("the cluster has %s, which this node would not enforce", human.Count(count, "ACL"))
	}
	// Unlike the note, the published settings also cover a replaced disk, and a state database without the note.
	published := img.BrokerConfig(image.StaticConfigName(m.Config.NodeID))
	if had || published[authorizerSetting] != "" {
		return "this node had an authorizer at its last start, and would now allow all operations"
	}
	for _, node := range img.Settings().Nodes {
		if len(published) == 0 && node.Static[authorizerSetting] != "" {
			return "the cluster uses an authorizer, but this new node would allow all operations"
		}
	}
	return ""
}
