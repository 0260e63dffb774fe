package catalog

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

const googleToken = "gcs.oauth2.token" //nolint:gosec // the name of a property

// parseLocation parses a canonical table location of the form SCHEME://BUCKET/PATH. The path is taken literally,
// without percent-decoding.
func parseLocation(location string) (storeurl.URL, error) {
	scheme, rest, _ := strings.Cut(location, "://")
	bucket, prefix, _ := strings.Cut(rest, "/")
	address, err := storeurl.Parse(scheme + "://" + bucket)
	if err == nil && address.Location() != scheme+"://"+bucket {
		err = errors.New("not the location of a table")
	}
	address.Path = "/" + prefix
	return address, err
}

// parametersOf translates Iceberg's properties into the parameters of a store's URL.
func parametersOf(c config, address storeurl.URL) (map[string]string, error) {
	switch address.Scheme {
	case storeurl.Google:
		if c["gcs.encryption-key"] != "" {
			return nil, errors.New("gcs.encryption-key is not supported: give the bucket a default KMS key")
		}
		return map[string]string{"endpoint": c["gcs.service.host"]}, nil
	case storeurl.Azure: // despite its name, adls.connection-string.ACCOUNT holds an endpoint URL
		endpoint := c.ofAccount("adls.connection-string", address)
		if storeurl.IsAzure(strings.Replace(endpoint, ".dfs.", ".blob.", 1)) {
			endpoint = "" // Azure's own endpoint follows from the account in the location
		}
		return map[string]string{"endpoint": endpoint}, nil
	}
	parameters := map[string]string{
		"endpoint": c["s3.endpoint"], "path_style": strings.ToLower(c["s3.path-style-access"]),
		"region": cmp.Or(c["s3.region"], c["client.region"], c["rest.signing-region"]),
	}
	switch sse := strings.ToLower(c["s3.sse.type"]); sse {
	case "", "none":
	case "s3":
		parameters["sse"] = sse
	case "kms":
		parameters["sse"], parameters["sse_kms_key"] = sse, c["s3.sse.key"]
	default:
		return nil, errors.New("this s3.sse.type is not supported: use s3 or kms")
	}
	return parameters, nil
}

// ofAccount returns the value of a per-account Azure property, whose key is name followed by either the account's host
// or its name.
func (c config) ofAccount(name string, address storeurl.URL) string {
	host := address.AccountHost()
	return cmp.Or(c[name+"."+host], c[name+"."+strings.Replace(host, ".dfs.", ".blob.", 1)], c[name+"."+address.Account()])
}

// keysOf extracts the storage credentials for a location from the properties in c. If they have no expiry time, it
// assumes assumedLifetime.
func keysOf(c config, location string) (keys objectstore.Credentials) {
	var expires string
	switch address, _ := parseLocation(location); address.Scheme { // storeURL reports an invalid location
	case storeurl.S3:
		if c[accessKeyID] != "" {
			keys.ID, keys.Secret, keys.Token = c[accessKeyID], c["s3.secret-access-key"], c["s3.session-token"]
		}
		expires = c["s3.session-token-expires-at-ms"]
	case storeurl.Google:
		keys.Token, expires = c[googleToken], c[googleToken+"-expires-at"]
	case storeurl.Azure:
		// ours returns c[name], or "" if c[owner] names a different storage account.
		ours := func(name, owner string) string {
			if account, _, _ := strings.Cut(c[owner], "."); account != "" && account != address.Account() {
				return ""
			}
			return c[name]
		}
		keys.Signature = cmp.Or(c.ofAccount("adls.sas-token", address), ours("adls.sas-token", "adls.account-name"))
		keys.Secret = cmp.Or(ours("adls.auth.shared-key.account.key", "adls.auth.shared-key.account.name"),
			ours("adls.account-key", "adls.account-name"))
		keys.Token = c["adls.token"]
		expires = c.ofAccount("adls.sas-token-expires-at-ms", address)
	}
	keys.Expires = time.Now().Add(assumedLifetime)
	if ms, err := strconv.ParseInt(expires, 10, 64); err == nil {
		keys.Expires = time.UnixMilli(ms)
	}
	return keys
}

// identity returns a string for comparing credentials, or "" if keys holds none. The result may be a secret.
func identity(keys objectstore.Credentials) string {
	return cmp.Or(keys.ID, keys.Signature, keys.Secret, keys.Token)
}
