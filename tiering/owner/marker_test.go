package owner

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

var cluster = kafka.UUID{0xc1}

// memory keeps what a node has noted.
type memory map[string][]byte

func (m memory) Get(key []byte) ([]byte, error) { return m[string(key)], nil }
func (m memory) Set(key, value []byte) error    { m[string(key)] = value; return nil }

// world is what the nodes of a cluster share: the metadata, and who answers questions.
type world struct {
	img        *image.Image
	controller *Proof // nil: nobody can be asked
	asked      int
}

func (w *world) Ask(ctx context.Context, kind byte, question []byte) ([]byte, error) {
	w.asked++
	if w.controller == nil || kind != rpc.BucketMarker {
		return nil, kafka.NotController
	}
	return w.controller.HandleRequest(ctx, 2, question)
}

// shops are two object stores and a copy of the first.
type shops struct{ ours, theirs, copied *objectstore.Memory }

// open makes a cluster of three voters, whose controller, node 1, has joined.
func open(t *testing.T) (shops, *world) {
	t.Helper()
	s := shops{ours: objectstore.NewMemory(), theirs: objectstore.NewMemory()}
	s.copied = s.ours.Clone() // before the cluster had a marker, as when history is brought to a shared store
	w := &world{img: image.Empty()}
	w.img.Voters = []image.Voter{{ID: 1}, {ID: 2}, {ID: 3}}
	w.controller = w.node(1, "s3://ours", s.ours)
	if err := w.controller.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.img.Brokers = []*image.Broker{{ID: 1}}
	w.asked = 0
	return s, w
}

func (w *world) node(id kafka.BrokerID, url string, bucket objectstore.Bucket) *Proof {
	return &Proof{
		Logger: slog.New(slog.DiscardHandler), NodeID: id, URL: url, ClusterID: cluster, Bucket: bucket,
		Image: func() *image.Image { return w.img }, Quorum: w, Store: memory{}, SyncStore: func() error { return nil },
	}
}

func (w *world) joins(url string, bucket objectstore.Bucket) *Proof { return w.node(2, url, bucket) }

// waits has a node give its proof, which it cannot yet: it goes on until its time is over.
func waits(t *testing.T, p *Proof, reason error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	if err := p.Verify(ctx); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, reason) {
		t.Errorf("it does not wait: %v", err)
	}
}

func TestANodeJoinsWithTheObjectStoreOfTheClusterOnly(t *testing.T) {
	s, w := open(t)
	if _, err := ensureMarker(t.Context(), s.copied, cluster); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		url    string
		bucket objectstore.Bucket
		says   string // what the refusal says; "": it joins
	}{
		"the same":           {"s3://ours", s.ours, ""},
		"by another name":    {"https://host/ours", s.ours, ""},
		"another":            {"s3://theirs", s.theirs, "marker, which the controller sees, is missing"},
		"a copy":             {"s3://copied", s.copied, "one store is a copy of the other"},
		"none, but a folder": {"", s.theirs, "it has none"},
	} {
		err := w.joins(test.url, test.bucket).Verify(t.Context())
		switch {
		case test.says == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case test.says != "" && (!errors.Is(err, ErrOtherStore) || !strings.Contains(err.Error(), test.says) ||
			!strings.Contains(err.Error(), "set firn.object.store to")):
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The bucket is away while a node restarts, and so is the controller.
func TestARestartNeedsNoProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := open(t)
		away := objectstoretest.NewFaulty(s.ours, nil)
		node := w.joins("s3://ours", away)
		if err := node.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
		controller := w.controller
		w.controller = nil
		away.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		if err := node.Verify(t.Context()); err != nil || w.asked != 1 {
			t.Errorf("the restart: %v, asked %d times", err, w.asked)
		}
		node.URL = "s3://theirs"
		waits(t, node, kafka.NotController)
		w.controller = controller
		waits(t, node, objectstore.ErrUnavailable)
		node.Bucket = s.theirs
		if err := node.Verify(t.Context()); !errors.Is(err, ErrOtherStore) {
			t.Errorf("another bucket: %v", err)
		}
	})
}

// Nodes without an object store are given one in turn. The first ones have nobody to compare with.
func TestAClusterWithoutAnObjectStoreGetsOne(t *testing.T) {
	s, w := open(t)
	w.controller = w.node(1, "", s.theirs)
	plain, second := w.joins("", s.theirs), w.node(3, "s3://ours", s.ours)
	for name, node := range map[string]*Proof{"the controller": w.controller, "without": plain, "with": second} {
		if err := node.Verify(t.Context()); err != nil {
			t.Errorf("%s one: %v", name, err)
		}
	}
	w.img.Brokers, w.asked = []*image.Broker{{ID: 1}, {ID: 2}, {ID: 3}}, 0
	w.controller.URL, w.controller.Bucket = "s3://ours", s.ours
	if err := second.Verify(t.Context()); err != nil || w.asked != 1 {
		t.Errorf("the next start: %v, asked %d times", err, w.asked)
	}
	if err := plain.Verify(t.Context()); err != nil || w.asked != 1 {
		t.Errorf("a restart with what it had: %v, asked %d times", err, w.asked)
	}
}

// What a node has copied into a folder of its own cannot be seen by others.
func TestNobodyJoinsANodeWithLocalHistory(t *testing.T) {
	s, w := open(t)
	w.controller = w.node(1, "", s.theirs)
	topic := &image.Topic{ID: kafka.TopicID{1}, Name: "events", Partitions: []*image.Partition{{Tier: &image.TierState{}}}}
	w.img = w.img.WithTopic(topic)
	for _, url := range []string{"", "s3://ours"} {
		err := w.joins(url, s.ours).Verify(t.Context())
		if !errors.Is(err, ErrOtherStore) || !strings.Contains(err.Error(), "events") ||
			!strings.Contains(err.Error(), "firn tier copy --to URL") {
			t.Errorf("with the URL %q: %v", url, err)
		}
	}
	if !w.controller.Shared(w.img) || !w.controller.Shared(image.Empty()) {
		t.Error("a node by itself does not use its folder")
	}
	w.img.Brokers = append(w.img.Brokers, &image.Broker{ID: 2})
	if w.controller.Shared(w.img) || !w.joins("s3://ours", s.ours).Shared(w.img) {
		t.Error("nodes that have company use a folder, or do not use a bucket")
	}
}

// A node alone has no marker, and asks nobody. It puts one into its bucket when others join.
func TestANodeAloneNeedsNoProof(t *testing.T) {
	s, w := open(t)
	w.img = image.Empty()
	alone := w.node(1, "s3://theirs", objectstoretest.NewFaulty(s.theirs, func(call objectstoretest.Call, _ objectstoretest.Fault) {
		t.Errorf("it has asked its bucket: %v", call)
	}))
	w.controller = alone
	if err := alone.Verify(t.Context()); err != nil || w.asked != 0 {
		t.Fatalf("%v, asked %d times", err, w.asked)
	}
	w.img.Brokers, w.img.Voters = []*image.Broker{{ID: 1}}, []image.Voter{{ID: 1}, {ID: 2}}
	alone.Bucket = s.theirs
	if err := alone.Verify(t.Context()); err != nil || w.asked != 0 {
		t.Errorf("its restart in a cluster: %v, asked %d times", err, w.asked)
	}
	if err := w.joins("s3://theirs", s.theirs).Verify(t.Context()); err != nil {
		t.Errorf("another node: %v", err)
	}
}

func TestTheFirstNodeNeedsNoProofAfterACrash(t *testing.T) {
	w, bucket := &world{img: image.Empty()}, objectstore.NewMemory()
	first, durable := w.node(1, "s3://ours", bucket), memory{}
	first.SyncStore = func() error { maps.Copy(durable, first.Store.(memory)); return nil }
	if err := first.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.img.Brokers, w.img.Voters = []*image.Broker{{ID: 1}, {ID: 2}}, []image.Voter{{ID: 1}}
	first.Store = durable
	if err := first.giveOnce(t.Context()); err != nil || w.asked != 0 {
		t.Errorf("after a crash: %v, asked %d times", err, w.asked)
	}
}

// A controller that has not joined must not take its own bucket for the cluster's: after a power cut of all nodes the
// one with the wrong URL may lead.
func TestAControllerNeedsAProofLikeAllOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := open(t)
		right, wrong, third := w.joins("s3://ours", s.ours), w.joins("s3://theirs", s.theirs), w.node(3, "s3://ours", s.ours)
		w.controller, w.img.Controller = wrong, wrong.NodeID
		waits(t, third, errNoProof)
		if err := wrong.Verify(t.Context()); !errors.Is(err, ErrOtherStore) {
			t.Errorf("the controller with another bucket: %v", err)
		}
		w.controller = right
		for name, node := range map[string]*Proof{"the controller": right, "another": third} {
			if err := node.Verify(t.Context()); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func TestTheMarkerIsWrittenOnce(t *testing.T) {
	s, _ := open(t)
	ids := make([]string, 20)
	var all sync.WaitGroup
	for i := range ids {
		all.Go(func() {
			var err error
			if ids[i], err = ensureMarker(t.Context(), s.ours, cluster); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	for _, id := range ids {
		if id == "" || id != ids[0] {
			t.Errorf("the ids are %q", ids)
			break
		}
	}
	if err := s.ours.Delete(t.Context(), keyOf(cluster)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.ours.PutIfAbsent(t.Context(), keyOf(cluster), []byte(`{"cluster":"no"}`)); err != nil {
		t.Fatal(err)
	}
	if _, err := ensureMarker(t.Context(), s.ours, cluster); err == nil || !strings.Contains(err.Error(), "is corrupt") {
		t.Errorf("a marker that somebody else has written: %v", err)
	}
}
