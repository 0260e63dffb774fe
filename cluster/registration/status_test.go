package registration

import (
	"context"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// recordedQuorum keeps the request, and returns a fixed response.
type recordedQuorum struct {
	Quorum
	request, response []byte
}

func (q *recordedQuorum) Ask(_ context.Context, _ byte, request []byte) ([]byte, error) {
	q.request = request
	return q.response, nil
}

func TestAStatusAndItsVerdictKeepTheirEncoding(t *testing.T) {
	golden := strings.Fields(string(must(os.ReadFile("testdata/status.golden"))))
	partition := kafka.TopicIDPartition{ID: kafka.TopicID{9}, Partition: 5}
	status := controller.Status{
		ID: 3, Epoch: 78, Sickness: image.SlowDisk, Unreachable: []controller.Peer{{ID: 2, Epoch: 7}},
		Led: []controller.Leadership{{Partition: partition, Leader: 3, Epoch: 4}},
	}
	quorum := &recordedQuorum{response: must(hex.DecodeString(golden[3]))}
	verdict := must(SendStatus(t.Context(), quorum, &status))
	if got := hex.EncodeToString(quorum.request); got != golden[1] {
		t.Errorf("the status is sent as %s, want %s", got, golden[1])
	}
	if diff := cmp.Diff(status, must(parseRequest(quorum.request, readStatus))); diff != "" {
		t.Errorf("the status reads back differently (-want +got):\n%s", diff)
	}
	want := controller.Verdict{
		Sickness: image.SlowDisk, Needed: true, Successors: []controller.Leadership{{Partition: partition, Leader: 2, Epoch: 5}},
	}
	if diff := cmp.Diff(want, verdict); diff != "" {
		t.Errorf("the verdict (-want +got):\n%s", diff)
	}
}

func TestSilentBrokersAreSentAsPeersWithoutARegistration(t *testing.T) {
	unreachable := []controller.Peer{{ID: 2, Epoch: 7}}
	status := controller.Status{ID: 3, Epoch: 78, Unreachable: unreachable, Silent: []kafka.BrokerID{2, 4}}
	encoded := encodeStatus(&status)
	if diff := cmp.Diff(status, must(parseRequest(encoded, readStatus))); diff != "" {
		t.Errorf("the status reads back differently (-want +got):\n%s", diff)
	}
	status.Unreachable, status.Silent = append(unreachable, controller.Peer{ID: 2, Epoch: -1}, controller.Peer{ID: 4, Epoch: -1}), nil
	if diff := cmp.Diff(encodeStatus(&status), encoded); diff != "" {
		t.Errorf("the encoding is not that of feature level 2 (-want +got):\n%s", diff)
	}
}

func TestCorruptLogsAreSentAsLeadershipsWithoutASuccessor(t *testing.T) {
	partition := kafka.TopicIDPartition{ID: kafka.TopicID{9}, Partition: 5}
	led := []controller.Leadership{{Partition: partition, Leader: 3, Epoch: 4}}
	status := controller.Status{ID: 3, Epoch: 78, Led: led, Corrupt: []kafka.TopicIDPartition{partition}}
	encoded := encodeStatus(&status)
	if diff := cmp.Diff(status, must(parseRequest(encoded, readStatus))); diff != "" {
		t.Errorf("the status reads back differently (-want +got):\n%s", diff)
	}
	status.Led, status.Corrupt = append(led, controller.Leadership{Partition: partition, Leader: -1, Epoch: 1<<31 - 1}), nil
	if diff := cmp.Diff(encodeStatus(&status), encoded); diff != "" {
		t.Errorf("the encoding is not that of 0.7 (-want +got):\n%s", diff)
	}
}
