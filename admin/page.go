package admin

import "github.com/firnlog/firn/admin/call"

// pageRoutes returns the routes for the console's files. They are public, because they include the login page. The
// console navigates by URL fragment, so it needs no other paths.
func (s *Server) pageRoutes() []call.Route {
	if s.options.Console == nil {
		return nil
	}
	return []call.Route{
		plain("GET /{$}", call.Public, s.options.Console.ServeHTTP, "Serves the console."),
		plain("GET /console/{file}", call.Public, s.options.Console.ServeHTTP, "Serves the console's files."),
	}
}
