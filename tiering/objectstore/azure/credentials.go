package azure

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// apiVersion is the Blob API version to request. It must support startFrom, which starts a listing at a given key.
	apiVersion = "2026-02-06"

	credentialSources = "AZURE_STORAGE_CONNECTION_STRING, AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN, " +
		"a service principal, a workload or managed identity, or az login"
)

// fetchCredentials looks in the environment for a connection string, an account key or a SAS token, and otherwise
// requests an Entra ID token. It ignores variables that belong to another storage account, so that one process can use
// several accounts.
func (c *container) fetchCredentials(ctx context.Context, client *http.Client) (objectstore.Credentials, error) {
	found, err := c.fromConnectionString(os.Getenv("AZURE_STORAGE_CONNECTION_STRING"))
	if err != nil || found != (objectstore.Credentials{}) {
		return found, err
	}
	ours := cmp.Or(strings.TrimSpace(os.Getenv("AZURE_STORAGE_ACCOUNT")), c.account) == c.account
	switch key, signature := os.Getenv("AZURE_STORAGE_KEY"), os.Getenv("AZURE_STORAGE_SAS_TOKEN"); {
	case ours && key != "":
		return objectstore.Credentials{Secret: key}, nil
	case !storeurl.IsAzure(c.endpoint):
		return found, fmt.Errorf("%s requires an account key or a connection string, because tokens are sent only to "+
			"Azure's own HTTPS endpoints", c.endpoint)
	case ours && signature != "":
		return objectstore.Credentials{Signature: signature}, nil
	}
	return c.fetchToken(ctx, client)
}

// authorityOf returns the Entra ID host for an account in the US Government or Chinese cloud, and otherwise "".
func authorityOf(location storeurl.URL) string {
	switch host := location.AccountHost(); {
	case strings.HasSuffix(host, ".usgovcloudapi.net"):
		return cloud.AzureGovernment.ActiveDirectoryAuthorityHost
	case strings.HasSuffix(host, ".chinacloudapi.cn"):
		return cloud.AzureChina.ActiveDirectoryAuthorityHost
	}
	return ""
}

// fromConnectionString extracts the credentials from an Azure connection string. It returns zero credentials if text is
// empty or belongs to another account.
func (c *container) fromConnectionString(text string) (none objectstore.Credentials, err error) {
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		fields[strings.ToLower(name)] = value
	}
	if strings.EqualFold(fields["usedevelopmentstorage"], "true") {
		fields["accountname"] = "devstoreaccount1"
	}
	found := objectstore.Credentials{Secret: fields["accountkey"], Signature: fields["sharedaccesssignature"]}
	endpoint := cmp.Or(strings.TrimSuffix(fields["blobendpoint"], "/"),
		"https://"+fields["accountname"]+".blob."+cmp.Or(fields["endpointsuffix"], "core.windows.net"))
	switch {
	case text != "" && found == none && cmp.Or(fields["accountname"], c.account) == c.account:
		return none, errors.New("AZURE_STORAGE_CONNECTION_STRING has neither AccountKey nor SharedAccessSignature")
	case strings.EqualFold(endpoint, c.endpoint):
		return found, nil
	case fields["accountname"] == c.account:
		return none, errors.New("AZURE_STORAGE_CONNECTION_STRING names another endpoint for the account: set the same " +
			"one with endpoint= in the store's URL")
	}
	return none, nil
}

// fetchToken obtains an Entra ID token. It creates a new credential source on each call, because a reused source would
// return a rejected token from its cache. That does not help with a managed identity, whose tokens are cached
// process-wide and by Azure itself.
func (c *container) fetchToken(ctx context.Context, client *http.Client) (none objectstore.Credentials, err error) {
	var source azcore.TokenCredential
	options := azcore.ClientOptions{Transport: client, Retry: policy.RetryOptions{MaxRetries: -1}}
	options.Cloud.ActiveDirectoryAuthorityHost = cmp.Or(os.Getenv("AZURE_AUTHORITY_HOST"), c.authority)
	if os.Getenv("AZURE_FEDERATED_TOKEN_FILE") != "" && os.Getenv("AZURE_TOKEN_CREDENTIALS") == "" {
		// With an incomplete workload identity, the default chain would silently use the machine's identity.
		source, err = azidentity.NewWorkloadIdentityCredential(
			&azidentity.WorkloadIdentityCredentialOptions{ClientOptions: options})
	} else {
		source, err = azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{ClientOptions: options})
	}
	if err != nil {
		return none, err
	}
	token, err := source.GetToken(ctx, policy.TokenRequestOptions{Scopes: []string{"https://storage.azure.com/.default"}})
	if err != nil {
		return none, errors.New(strings.Join(strings.Fields(err.Error()), " ")) // flatten the SDK's multi-line error message
	}
	return objectstore.Credentials{Token: token.Token, Expires: token.ExpiresOn}, nil
}

func (c *container) authorize(request *http.Request, credentials objectstore.Credentials) error {
	request.Header.Set("X-Ms-Version", apiVersion)
	request.Header.Set("X-Ms-Date", time.Now().UTC().Format(http.TimeFormat))
	switch {
	case credentials.Signature != "":
		signature := strings.TrimPrefix(strings.TrimSpace(credentials.Signature), "?")
		// Without api-version, Azure uses the signature's version instead of the header's.
		if !strings.Contains(signature, "api-version=") {
			signature += "&api-version=" + apiVersion
		}
		request.URL.RawQuery = strings.TrimPrefix(request.URL.RawQuery+"&"+signature, "&")
	case credentials.Secret != "":
		key, err := base64.StdEncoding.DecodeString(credentials.Secret)
		if err != nil {
			return errors.New("the account key is not valid base64")
		}
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(stringToSign(c.account, request)))
		request.Header.Set("Authorization", "SharedKey "+c.account+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	default:
		request.Header.Set("Authorization", "Bearer "+credentials.Token)
	}
	return nil
}

// stringToSign builds the canonical request string specified in Azure's "Authorize with Shared Key". It sorts headers
// in byte order, which matches Azure's order for all headers that this package sends, and assumes that no query
// parameter is repeated.
func stringToSign(account string, request *http.Request) string {
	length := ""
	if request.ContentLength > 0 {
		length = strconv.FormatInt(request.ContentLength, 10)
	}
	get := request.Header.Get
	lines := []string{
		request.Method, get("Content-Encoding"), get("Content-Language"), length, get("Content-Md5"), get("Content-Type"),
		get("Date"), get("If-Modified-Since"), get("If-Match"), get("If-None-Match"), get("If-Unmodified-Since"),
		get("Range"),
	}
	for _, name := range slices.Sorted(maps.Keys(request.Header)) {
		if strings.HasPrefix(name, "X-Ms-") {
			lines = append(lines, strings.ToLower(name)+":"+get(name))
		}
	}
	lines = append(lines, "/"+account+request.URL.EscapedPath())
	query := request.URL.Query()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		lines = append(lines, strings.ToLower(name)+":"+query.Get(name))
	}
	return strings.Join(lines, "\n")
}
