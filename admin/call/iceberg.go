package call

import (
	"cmp"
	"encoding/json"
	"net/http"
)

// IcebergPath is the URI of the Iceberg REST catalog on the HTTP listener.
const IcebergPath = "/iceberg"

// WriteIcebergError writes an error response in the format of the Iceberg REST catalog. kind is the exception type; if
// it is empty, it is derived from status.
func WriteIcebergError(w http.ResponseWriter, status int, kind string, err error) {
	kind = cmp.Or(kind, map[int]string{
		http.StatusBadRequest: "BadRequestException", http.StatusUnauthorized: "NotAuthorizedException",
		http.StatusForbidden: "ForbiddenException", http.StatusNotFound: "NotFoundException",
	}[status], "ServiceUnavailableException")
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{ // a write error cannot be reported to the client
		"error": map[string]any{"message": err.Error(), "type": kind, "code": status},
	})
}
