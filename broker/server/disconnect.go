package server

// Disconnect closes all connections, including idle ones and those whose handler is stuck, so that clients reconnect
// and retry. It does not wait for them to close.
func (s *Server) Disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.connections {
		c.cut()
	}
}
