package server

// Disconnect closes all connections, also those whose handler does not return. Clients reconnect and retry.
func (s *Server) Disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.connections {
		c.cut()
	}
}
