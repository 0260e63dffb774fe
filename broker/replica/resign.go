package replica

// resigns tells whether the controller has to hear that this replica cannot use its log. As long as it counts on the
// replica, it leaves it the leadership, or elects it, although others could serve.
func (p *Partition) resigns() bool {
	if _, err := p.usableLog(); err == nil || p.state.Load().deleted {
		return false
	}
	img := p.manager.newest()
	spec, found := img.PartitionByID(p.id)
	return found && spec.CanSpare(p.manager.options.BrokerID) && p.manager.registered(img)
}

// offerResignation has the controller told so, with the wishes for other in-sync replicas.
func (p *Partition) offerResignation() {
	if p.manager.options.ChangeISR != nil && p.resigns() {
		p.manager.wishes.add(p)
	}
}
