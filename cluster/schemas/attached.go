package schemas

import (
	"maps"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
)

// Of returns the read-only registry of the attached cluster with the id source, or this cluster's own registry if
// source is zero. It also releases the registries of detached clusters.
func (s *Service) Of(source kafka.UUID) *Service {
	img := s.options.Metadata.Image()
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.attached, func(id kafka.UUID, _ *Service) bool {
		_, found := img.Attachment(id)
		return !found
	})
	if source.IsZero() {
		return s
	}
	if s.attached[source] == nil {
		s.attached[source] = &Service{options: s.options, source: source, reading: limit.NewGate(1)}
	}
	return s.attached[source]
}

// served returns the registry that clients get by default.
func (s *Service) served() *Service { return s.Of(s.options.Metadata.Image().DefaultSchemas()) }

// checkWritable rejects changes to schemas that belong to another cluster.
func (s *Service) checkWritable() error {
	if topic := s.topic(); topic != nil && topic.Linked() {
		return registry.Errorf(registry.NotPermitted, "The registry is in read-only mode, because link %s copies its "+
			"topic. Write to the source's registry, or run `firn link promote %[1]s %s`.", topic.Link.Name, topic.Name)
	}
	if s.source.IsZero() {
		return nil
	}
	return registry.Errorf(registry.NotPermitted, "The registry is in read-only mode, because it serves the schemas of "+
		"the attached cluster %s. Write to that cluster, or give this one a separate registry with `firn topic create %s "+
		"-p 1 -c cleanup.policy=compact`.", s.source.Hex(), settings.RegistryTopic)
}
