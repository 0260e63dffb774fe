package gcs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/internal/textfile"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	credentialSources = "GOOGLE_APPLICATION_CREDENTIALS, gcloud auth application-default login, workload identity, or " +
		"the machine's service account"
	// scope is the OAuth scope of access tokens. It is broad, and leaves access control to IAM, because service account
	// impersonation and Iceberg catalogs accept no narrower scope.
	scope = "https://www.googleapis.com/auth/cloud-platform"
)

// fetchCredentials gets an access token. It returns empty credentials if the endpoint is not Google's, as with an
// emulator.
func (b *bucket) fetchCredentials(ctx context.Context, client *http.Client) (objectstore.Credentials, error) {
	if !storeurl.IsGoogle(b.endpoint) {
		return objectstore.Credentials{}, nil
	}
	return FetchToken(ctx, client)
}

// FetchToken gets a new token from the Application Default Credentials. It reads their file again each time.
func FetchToken(ctx context.Context, client *http.Client) (objectstore.Credentials, error) {
	found, err := findCredentials(context.WithValue(ctx, oauth2.HTTPClient, client))
	if err != nil {
		return objectstore.Credentials{}, err
	}
	token, err := found.TokenSource.Token()
	if err != nil {
		// Flatten the multi-line message.
		return objectstore.Credentials{}, errors.New(strings.Join(strings.Fields(err.Error()), " "))
	}
	return objectstore.Credentials{Token: token.AccessToken, Expires: token.Expiry}, nil
}

// findCredentials loads the Application Default Credentials. It reads the file named by GOOGLE_APPLICATION_CREDENTIALS
// itself, because the library's error would quote the variable, which users sometimes set to the secret key instead of
// its path.
func findCredentials(ctx context.Context) (*google.Credentials, error) {
	name := os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")
	if name == "" {
		found, err := google.FindDefaultCredentials(ctx, scope)
		if err != nil {
			return nil, fmt.Errorf("%w (the metadata server is detected only once: on Google Cloud, restart with "+
				"GCE_METADATA_HOST=metadata.google.internal)", err)
		}
		return found, nil
	}
	data, err := os.ReadFile(filepath.Clean(name)) //nolint:gosec // the operator names this file
	if err != nil {
		return nil, fmt.Errorf("read the file that GOOGLE_APPLICATION_CREDENTIALS names: %w", errors.Unwrap(err))
	}
	data = textfile.Decode(data)
	var file struct{ Type google.CredentialsType }
	if json.Unmarshal(data, &file) != nil {
		return nil, errors.New("the file that GOOGLE_APPLICATION_CREDENTIALS names is not valid JSON in UTF-8")
	}
	return google.CredentialsFromJSONWithType(ctx, data, file.Type, scope)
}

func authorize(request *http.Request, credentials objectstore.Credentials) error {
	if credentials.Token != "" {
		request.Header.Set("Authorization", "Bearer "+credentials.Token)
	}
	return nil
}
