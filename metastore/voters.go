package metastore

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func (t *transition) alterVoters(cmd command.AlterVoters) error {
	if cmd.First && len(t.image.Voters) > 0 {
		return nil
	}
	voters := slices.DeleteFunc(slices.Clone(t.image.Voters), func(voter image.Voter) bool {
		return slices.Contains(cmd.Remove, voter.ID) ||
			slices.ContainsFunc(cmd.Add, func(added command.Voter) bool { return added.ID == voter.ID })
	})
	for _, added := range cmd.Add {
		if _, _, err := net.SplitHostPort(added.Address); err != nil || added.ID < 0 {
			return fmt.Errorf("voter %d at %q requires an id and an address with a port: %w",
				added.ID, added.Address, kafka.InvalidRequest)
		}
		voters = append(voters, image.Voter(added))
	}
	if len(voters) == 0 {
		return fmt.Errorf("the metadata quorum requires at least one voter: %w", kafka.InvalidRequest)
	}
	slices.SortFunc(voters, func(a, b image.Voter) int { return cmp.Compare(a.ID, b.ID) })
	t.image = t.image.With(func(next *image.Image) { next.Voters = voters })
	t.batch.Set(state.SpaceMetadata, []byte{keyVoters}, encodeVoters(voters))
	t.delta.VotersChanged = true
	return nil
}

func encodeVoters(voters []image.Voter) []byte {
	list := make([]command.Voter, len(voters))
	for i, voter := range voters {
		list[i] = command.Voter(voter)
	}
	return command.AppendVoters([]byte{recordVersion}, list)
}

func (l *loader) loadVoters() error {
	value, err := l.metadata.Get([]byte{keyVoters})
	if err != nil || value == nil {
		return err
	}
	list, err := parseRecord("the voters", value, (*command.Cursor).Voters)
	for _, voter := range list {
		l.image.Voters = append(l.image.Voters, image.Voter(voter))
	}
	return err
}
