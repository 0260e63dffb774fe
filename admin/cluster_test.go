package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
)

func TestClusterHeaderTakesEitherSpelling(t *testing.T) {
	own, other := kafka.UUID{}, kafka.UUID{1}
	handler := newServer(&fakeMetadata{}, nil, false).ownCluster(http.NotFoundHandler())
	for id, rejected := range map[string]bool{own.String(): false, own.Hex(): false, other.String(): true, other.Hex(): true} {
		request, response := httptest.NewRequest(http.MethodGet, "/", http.NoBody), httptest.NewRecorder()
		request.Header.Set(httpaddr.ClusterHeader, id)
		handler.ServeHTTP(response, request)
		if (response.Code == http.StatusMisdirectedRequest) != rejected {
			t.Errorf("%s: status %d", id, response.Code)
		}
	}
}
