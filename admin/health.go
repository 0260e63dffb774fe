package admin

import (
	"context"
	"net/http"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/access"
)

// Health judges the cluster.
type Health interface {
	// Health names only the topics and groups that a caller sees.
	Health(ctx context.Context, seesTopic, seesGroup func(name string) bool) view.Health
}

func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	s.write(w, http.StatusOK, s.options.Health.Health(r.Context(),
		func(topic string) bool { return !s.hides(r, topic) },
		func(group string) bool { return s.may(r, access.Describe, acl.Group(group)) }))
}
