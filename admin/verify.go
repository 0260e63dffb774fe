package admin

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
)

// Tier is the upkeep of the bucket as the JSON API needs it.
type Tier interface {
	// Verify begins a verification on this node, unless one that was asked for runs on any. StopVerifying ends all.
	Verify(ctx context.Context, topics []string, depth string) error
	StopVerifying(ctx context.Context)
	// Verification is that of a node or, for kafka.NoBroker, the one of the cluster that runs or was begun last.
	Verification(ctx context.Context, of kafka.BrokerID) (view.Verification, error)
	// Garbage tells what is to be deleted, as the controller knows it; with now, what is due is deleted first.
	Garbage(ctx context.Context, now bool) (view.Garbage, error)
}

// controllerTimeout ends the wait for the controller.
const controllerTimeout = 15 * time.Second

func (s *Server) verification(w http.ResponseWriter, r *http.Request) {
	of := kafka.NoBroker
	if text := r.URL.Query().Get("broker"); text != "" {
		id, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			s.fail(w, http.StatusBadRequest, fmt.Errorf("broker=%s is not the id of a broker", text))
			return
		}
		of = kafka.BrokerID(id)
	}
	s.writeVerification(w, r, of)
}

func (s *Server) writeVerification(w http.ResponseWriter, r *http.Request, of kafka.BrokerID) {
	shown, err := s.options.Tier.Verification(r.Context(), of)
	if err != nil {
		s.fail(w, http.StatusServiceUnavailable, err)
		return
	}
	shown.Topics = slices.DeleteFunc(slices.Clone(shown.Topics), func(topic string) bool { return s.hides(r, topic) })
	shown.Findings = slices.DeleteFunc(slices.Clone(shown.Findings),
		func(found view.Finding) bool { return s.hides(r, found.Topic) })
	s.write(w, http.StatusOK, shown)
}

func (s *Server) verify(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if err := s.options.Tier.Verify(r.Context(), query["topic"], query.Get("depth")); err != nil {
		s.fail(w, http.StatusConflict, err)
		return
	}
	s.writeVerification(w, r, s.options.NodeID)
}

func (s *Server) stopVerifying(w http.ResponseWriter, r *http.Request) {
	s.options.Tier.StopVerifying(r.Context())
	s.verification(w, r)
}

func (s *Server) garbage(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), controllerTimeout)
	defer cancel()
	found, err := s.options.Tier.Garbage(ctx, r.Method == http.MethodPost)
	if err != nil {
		s.fail(w, http.StatusServiceUnavailable, err)
		return
	}
	s.write(w, http.StatusOK, found)
}
