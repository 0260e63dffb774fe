package admin

// pageRoutes serve the console's files. They need no login, since the page that asks for one is among them. Its
// screens are told apart after the # of an address, so no other path is the console's.
func (s *Server) pageRoutes() []route {
	if s.options.Console == nil {
		return nil
	}
	return []route{
		{"GET /{$}", nothing, s.options.Console.ServeHTTP},
		{"GET /console/{file}", nothing, s.options.Console.ServeHTTP},
	}
}
