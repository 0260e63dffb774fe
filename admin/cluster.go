package admin

import (
	"fmt"
	"net/http"

	"github.com/firnlog/firn/internal/httpaddr"
)

// ownCluster refuses a request that says that it is for another cluster.
func (s *Server) ownCluster(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		meant := r.Header.Get(httpaddr.ClusterHeader)
		if meant != "" && s.options.Metadata != nil && meant != s.options.Metadata.Image().ClusterID.String() {
			s.fail(w, http.StatusMisdirectedRequest, fmt.Errorf("the HTTP listener at %s belongs to a different cluster than "+
				"the brokers: pass --http HOST:PORT, or set firn.http.advertised.listener on the brokers", r.Host))
			return
		}
		next.ServeHTTP(w, r)
	})
}
