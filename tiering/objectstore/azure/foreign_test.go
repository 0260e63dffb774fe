package azure

import (
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestForeignListingSkipsDirectoriesAndDecodesNames(t *testing.T) {
	useWorkloadIdentity(t)
	m := newMock()
	m.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
		if r.URL.Query().Get("include") != "metadata" {
			serve()
			return true
		}
		io.WriteString(w, `<EnumerationResults><Blobs>
<Blob><Name>p/hadoop</Name><Metadata><hdi_isfolder>true</hdi_isfolder></Metadata></Blob>
<Blob><Name>p/lake</Name><Properties><ResourceType>directory</ResourceType></Properties></Blob>
<Blob><Name>p/lake/empty</Name><Properties><ResourceType>file</ResourceType></Properties><Metadata/></Blob>
<Blob><Name>p/lake-2%20</Name></Blob>
<Blob><Name Encoded="true">p/x%EF%BF%BE</Name></Blob>
</Blobs></EnumerationResults>`)
		return true
	}
	store, err := objectstore.OpenForeign(t.Context(), m.Connect, m.URL, m.Dependencies())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if keys := objectstoretest.Keys(t, store); !slices.Equal(keys, []string{"lake/empty", "lake-2%20", "x\ufffe"}) {
		t.Errorf("listed %q", keys)
	}
}
