package server

// Disconnect cancels all connections, so that clients reconnect and retry. An active connection is closed even if its
// handler is stuck. A parked idle connection is closed when it next wakes.
func (s *Server) Disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.connections {
		c.cut()
	}
}
