package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrNoShareGroups means that the cluster does not serve share groups, as with older versions of Apache Kafka.
var ErrNoShareGroups = errors.New("the cluster does not support share groups")

// CheckShareGroups returns an error unless the cluster serves share groups.
func CheckShareGroups(client *Session) error {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = Software()
	response, err := client.AskSeeds(request)
	if err != nil {
		return err
	}
	for _, api := range response.(*kmsg.ApiVersionsResponse).ApiKeys {
		if api.ApiKey == kmsg.ShareGroupHeartbeat.Int16() {
			return nil
		}
	}
	return ErrNoShareGroups
}

// ShareOffsets returns a share group's start offset and lag in each partition. Unknown values are -1.
func ShareOffsets(client *Session, group string) (kadm.ShareOffsets, error) {
	groups, err := client.Admin.DescribeShareGroupOffsets(client.Ctx, group)
	found, ok := groups[group]
	if err = cmp.Or(BrokerFailure(err), found.Err, RequireInResponse(ok)); err != nil {
		return nil, fmt.Errorf("describe the offsets of share group %s: %w", group, err)
	}
	return found.Offsets, nil
}
