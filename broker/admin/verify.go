package admin

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/admin/view"
)

// Tier is the upkeep of the bucket as the JSON API needs it.
type Tier interface {
	// Verify begins a verification; StopVerifying ends it.
	Verify(topics []string, depth string) error
	StopVerifying()
	Verification() view.Verification
	// Garbage tells what is to be deleted, as the controller knows it; with now, what is due is deleted first.
	Garbage(ctx context.Context, now bool) (view.Garbage, error)
}

// controllerTimeout ends the wait for the controller.
const controllerTimeout = 15 * time.Second

func (s *Server) verification(w http.ResponseWriter, r *http.Request) {
	shown := s.options.Tier.Verification()
	shown.Topics = slices.DeleteFunc(slices.Clone(shown.Topics), func(topic string) bool { return s.hides(r, topic) })
	shown.Findings = slices.DeleteFunc(slices.Clone(shown.Findings),
		func(found view.Finding) bool { return s.hides(r, found.Topic) })
	s.write(w, http.StatusOK, shown)
}

func (s *Server) verify(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if err := s.options.Tier.Verify(query["topic"], query.Get("depth")); err != nil {
		s.fail(w, http.StatusConflict, err)
		return
	}
	s.verification(w, r)
}

func (s *Server) stopVerifying(w http.ResponseWriter, r *http.Request) {
	s.options.Tier.StopVerifying()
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
