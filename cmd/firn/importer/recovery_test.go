package importer

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRecoveryRetriesAfterABrokerHasLeftTheMetadata(t *testing.T) {
	client, err := kgo.NewClient()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = client.Broker(-1).Request(t.Context(), kmsg.NewPtrApiVersionsRequest()) // fails without a connection
	if err == nil || !isUnavailable(fmt.Errorf("send records: %w", err)) {
		t.Errorf("%v does not count as an outage", err)
	}
}
