package testbed

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
)

// Get sends a GET request to the broker.
func (s *Scenario) Get(path string) (status int, body string) {
	s.Helper()
	return s.Ask(http.MethodGet, path)
}

// post sends a POST request without a body.
func (s *Scenario) post(path string) (status int, body string) {
	s.Helper()
	return s.Ask(http.MethodPost, path)
}

// Ask sends an HTTP request without a body.
func (s *Scenario) Ask(method, path string) (status int, body string) {
	s.Helper()
	return s.HTTP(method, path, "")
}

// HTTP sends an HTTP request to the broker.
func (s *Scenario) HTTP(method, path, document string) (status int, body string) {
	s.Helper()
	host := s.Network.Host(ClientHost)
	transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return host.Dial(ctx, address)
	}}
	defer transport.CloseIdleConnections()
	req := Try(http.NewRequestWithContext(s.Ctx(), method, "http://"+HTTPAddress+path,
		strings.NewReader(document))).OrFail(s.T)
	res, err := transport.RoundTrip(req)
	s.Must(err)
	defer res.Body.Close()
	return res.StatusCode, string(Try(io.ReadAll(res.Body)).OrFail(s.T))
}

// CompactNow forces a compaction, as `firn topic compact` does, and waits for it.
func (s *Scenario) CompactNow(topic string) {
	s.Helper()
	status, body := s.post("/api/v1/compaction/" + topic)
	if status != http.StatusOK {
		s.Fatalf("a forced pass: status %d, %s", status, body)
	}
	s.WaitUntil("the pass is over", func() bool {
		_, body := s.Get("/api/v1/compaction/" + topic)
		return !strings.Contains(strings.ReplaceAll(body, " ", ""), `"waiting":true`)
	})
}

// Verify starts a verification of the bucket and waits for its result.
func (s *Scenario) Verify(query string) (answer view.Verification) {
	s.Helper()
	if status, body := s.Ask(http.MethodPost, view.PathVerify+"?"+query); status != http.StatusOK {
		s.Fatalf("%s: %d %s", query, status, body)
	}
	s.WaitUntil("it is verified", func() bool {
		answer = s.Verification()
		return !answer.Running
	})
	return answer
}

// Verification returns the state of the last verification.
func (s *Scenario) Verification() (answer view.Verification) {
	s.Helper()
	_, body := s.Get(view.PathVerify)
	s.Must(json.Unmarshal([]byte(body), &answer))
	return answer
}

// Pin creates a pin for a bulk read.
func (s *Scenario) Pin(request view.PinRequest) (pin view.Pin) {
	s.Helper()
	body := Try(json.Marshal(request)).OrFail(s.T)
	status, answer := s.HTTP(http.MethodPost, view.PathPins, string(body))
	if status != http.StatusOK {
		s.Fatalf("pin %+v: %d %s", request, status, answer)
	}
	s.Must(json.Unmarshal([]byte(answer), &pin))
	return pin
}

// SnapshotOf returns the snapshot that a pin describes.
func (s *Scenario) SnapshotOf(pin view.Pin) *bulk.Snapshot {
	s.Helper()
	id := func(digits string) kafka.UUID { return kafka.UUID(Try(hex.DecodeString(digits)).OrFail(s.T)) }
	snapshot := &bulk.Snapshot{
		ClusterID: id(pin.ClusterID), Topic: pin.Topic, Pin: id(pin.ID),
		TopicID: Try(kafka.ParseUUID(pin.TopicID)).OrFail(s.T),
	}
	for _, origin := range pin.Origins {
		snapshot.Origins = append(snapshot.Origins, id(origin))
	}
	for _, p := range pin.Partitions {
		snapshot.Partitions = append(snapshot.Partitions, bulk.Partition{
			Partition: p.Partition, Start: p.Start, End: p.End, Items: Try(command.ParseItems(p.Items)).OrFail(s.T),
		})
	}
	return snapshot
}

// BulkRead reads a snapshot directly from the bucket, in the format of FormatRecords.
func (s *Scenario) BulkRead(snapshot *bulk.Snapshot, committed bool) (all []string, err error) {
	s.Helper()
	reader := bulk.NewReader(bulk.Options{Bucket: s.Disks.Bucket, Snapshot: snapshot, ReadCommitted: committed})
	err = bulk.Read(context.Background(), reader, snapshot.Ranges(), func(chunk *bulk.Chunk) (found []string, err error) {
		var it record.Iterator
		for _, batch := range chunk.Batches {
			if err := it.Reset(batch); err != nil {
				return nil, err
			}
			for it.Next() {
				if r := it.Record(); chunk.Wants(it.Offset()) {
					found = append(found, printed(chunk.Split.Partition, it.Offset(), it.Timestamp(), r.Key, r.Value))
				}
			}
			if it.Err() != nil {
				return nil, it.Err()
			}
		}
		return found, nil
	}, func(_ bulk.Delivered, found []string) error {
		all = append(all, found...)
		return nil
	})
	return all, err
}

// printed formats a record for comparisons.
func printed(partition int32, offset, timestamp int64, key, value []byte) string {
	return fmt.Sprintf("%d %d %d %q %q", partition, offset, timestamp, key, value)
}

// FormatRecords formats all records except transaction markers for comparisons.
func FormatRecords(records []*kgo.Record) (all []string) {
	for _, r := range records {
		if !r.Attrs.IsControl() {
			all = append(all, printed(r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value))
		}
	}
	return all
}
