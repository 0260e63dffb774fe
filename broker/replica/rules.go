package replica

import "github.com/firnlog/firn/metastore/image"

// Forbids reports whether the state of the topic forbids an operation. Do not use it for operations that an erasure
// forbids: the Partition is not updated when an erasure starts or ends.
func (p *Partition) Forbids(op image.Operation) bool {
	return p.topicStates(p.state.Load().link).Forbid(op)
}

// topicStates returns the states that restrict operations on the topic. Unlike image.Image.States it needs no lock or
// lookup, but it omits image.Erasing.
func (p *Partition) topicStates(link *image.TopicLink) image.States {
	cfg := p.config.Load()
	return link.States() | image.Attached.If(p.Attached()) | image.Held.If(cfg.Hold) |
		image.Registry.If(cfg.RegistryManaged)
}

// check rejects an operation that the state of the topic forbids.
func (p *Partition) check(state *leadership, op image.Operation) error {
	return p.checkOnly(image.AllStates, state, op)
}

func (p *Partition) checkOnly(enforced image.States, state *leadership, op image.Operation) error {
	states := p.topicStates(state.link) & enforced
	if states == 0 {
		return nil
	}
	return states.Check(image.TopicInfo{Name: p.topicPartition.Topic, Source: p.source, Link: state.link}, op)
}
