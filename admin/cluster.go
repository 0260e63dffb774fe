package admin

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
)

// isSpelling reports whether text represents id, in Kafka's format or in hexadecimal.
func isSpelling(text string, id kafka.UUID) bool {
	return text == id.String() || strings.EqualFold(text, id.Hex())
}

// ownCluster rejects a request whose Firn-Cluster header names another cluster.
func (s *Server) ownCluster(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		meant := r.Header.Get(httpaddr.ClusterHeader)
		if meant != "" && s.options.Metadata != nil && !isSpelling(meant, s.options.Metadata.Image().ClusterID) {
			remedy := "pass --http HOST:PORT, or set firn.http.advertised.listener"
			if s.options.Service != nil {
				remedy = "pass --registry URL, or set firn.registry.advertised.listener"
			}
			s.fail(w, http.StatusMisdirectedRequest, fmt.Errorf("the HTTP listener at %s belongs to a different cluster than "+
				"the brokers: %s on the brokers", r.Host, remedy))
			return
		}
		next.ServeHTTP(w, r)
	})
}
