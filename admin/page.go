package admin

import "github.com/firnlog/firn/admin/call"

// pageRoutes serve the console's files. They need no login, since the page that asks for one is among them. Its
// screens are told apart after the # of an address, so no other path is the console's.
func (s *Server) pageRoutes() []call.Route {
	if s.options.Console == nil {
		return nil
	}
	return []call.Route{
		plain("GET /{$}", call.Public, s.options.Console.ServeHTTP, "Serves the console."),
		plain("GET /console/{file}", call.Public, s.options.Console.ServeHTTP, "Serves the console's files."),
	}
}
