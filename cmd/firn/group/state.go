package group

import "github.com/firnlog/firn/cmd/firn/cli"

// State returns the state of a group of any type, such as Stable or Empty, and its number of members. For a missing
// group, the error is GROUP_ID_NOT_FOUND.
func State(client *cli.Session, name string) (state string, members int, err error) {
	described, err := describeGroup(client, name)
	return described.State, len(described.Members), err
}
