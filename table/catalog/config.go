package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/firnlog/firn/internal/properties"
)

const (
	// maxPropertiesBytes is a generous limit for the size of a properties file.
	maxPropertiesBytes = 1 << 20
	onlyREST           = "firn supports only REST catalogs. Give the URL of one, or omit --catalog for a table without one"
)

// config holds catalog properties, keyed by Iceberg's property names. Unknown properties are ignored, so that a file
// can be shared with other programs.
type config map[string]string

// loadConfig returns the properties for the argument of --catalog, which is a URL or the path of a properties file. Its
// errors never quote a URL, which may contain a password.
func loadConfig(argument string) (config, error) {
	if name := otherCatalog(argument); name != "" {
		return nil, fmt.Errorf("%s catalogs are not supported: %s", name, onlyREST)
	}
	c := config{"uri": argument}
	if !strings.Contains(argument, "://") {
		var err error
		if c, err = readConfig(argument); err != nil {
			return nil, err
		}
	}
	for _, property := range []string{"type", "catalog-impl", "uri"} {
		value := c[property]
		if name := otherCatalog(value); name != "" {
			return nil, fmt.Errorf("%s catalogs are not supported: %s", name, onlyREST)
		}
		isREST := strings.EqualFold(value, "rest") || strings.HasSuffix(value, ".RESTCatalog")
		if property != "uri" && value != "" && !isREST {
			return nil, fmt.Errorf("this %s is not supported: %s", property, onlyREST)
		}
	}
	if c["uri"] == "" {
		return nil, errors.New("the catalog's properties file has no uri")
	}
	uri, warehouse, err := parseURI(c["uri"])
	c["uri"], c["warehouse"] = uri, cmp.Or(warehouse, c["warehouse"])
	return c, err
}

// otherCatalog returns the name of the non-REST catalog, such as "Hive", that a type, class name or URI refers to. It
// returns "" if it recognizes none.
func otherCatalog(text string) string {
	text = strings.ToLower(text)
	if strings.HasPrefix(text, "thrift:") {
		return "Hive"
	}
	for _, name := range []string{"Hive", "JDBC", "Hadoop", "Glue", "Nessie", "DynamoDB", "BigQuery", "SQL"} {
		lower := strings.ToLower(name)
		if text == lower || strings.HasPrefix(text, lower+":") ||
			strings.HasPrefix(text, "org.apache.") && strings.HasSuffix(text, "."+lower+"catalog") {
			if name == "Glue" || name == "Nessie" { // these also have a REST endpoint
				return "native " + name
			}
			return name
		}
	}
	return ""
}

func readConfig(name string) (config, error) {
	var data []byte
	file, err := os.Open(name)
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(io.LimitReader(file, maxPropertiesBytes+1))
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	if err != nil {
		return nil, fmt.Errorf("--catalog must be an http:// or https:// URL, or a properties file: %w", err)
	}
	if len(data) > maxPropertiesBytes {
		return nil, fmt.Errorf("%s is not a properties file: it is larger than 1 MiB", name)
	}
	entries, err := properties.Parse(name, data)
	if err != nil {
		return nil, err
	}
	raw, c := config{}, config{}
	for _, entry := range entries {
		raw[entry.Name] = strings.TrimSpace(entry.Value)
	}
	providers := properties.NewProviders(raw, os.Environ())
	for _, entry := range entries {
		if err = providers.CheckDeclared(entry.Value); err == nil {
			c[entry.Name], _, err = providers.Resolve(raw[entry.Name])
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", entry.Origin, err)
		}
	}
	return c, c.checkLineBreaks()
}

// checkLineBreaks returns an error if a property's value contains an assignment such as "token=", which indicates a
// missing line break. It checks the properties that could leak the secret: those that appear in URLs, which errors
// quote, or that are sent to servers, which may echo them.
func (c config) checkLineBreaks() error {
	secret := regexp.MustCompile(`(?i)(token|credential|secret|password|access-key(-id)?|sse\.key|header\.[\w-]+|` +
		`account[.-]key|sas-token\.[\w.-]+|connection-string|cryption-key)\s*=`)
	for _, name := range []string{
		"type", "uri", "warehouse", "prefix", "namespace-separator", "oauth2-server-uri", "scope", "audience", "resource",
		"rest.signing-name", "rest.signing-region", "s3.endpoint", "s3.region", "client.region", "s3.path-style-access",
		"s3.sse.key", "gcs.service.host",
	} {
		value := c[name]
		if name == "oauth2-server-uri" { // skip the query, which may legitimately hold secrets and is never printed
			value, _, _ = strings.Cut(value, "?")
		}
		if secret.MatchString(value) {
			return fmt.Errorf("the catalog property %s contains a secret property: put each on its own line", name)
		}
	}
	return nil
}

// parseURI returns a catalog's base URL without /v1, and the value of the warehouse query parameter. It rejects
// credentials and other parameters.
func parseURI(text string) (uri, warehouse string, err error) {
	parsed, err := url.Parse(text)
	if err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" {
		return "", "", errors.New("the catalog's URI is not a valid http:// or https:// URL: " + onlyREST)
	}
	query, err := url.ParseQuery(parsed.RawQuery)
	warehouse = query.Get("warehouse")
	query.Del("warehouse")
	if err != nil || parsed.User != nil || len(query) > 0 || parsed.Fragment != "" {
		return "", "", errors.New("the catalog's URI must have no credentials, and no parameter but warehouse: " +
			"pass a properties file with uri, and token or credential")
	}
	parsed.RawQuery, parsed.ForceQuery = "", false
	return strings.TrimSuffix(strings.TrimRight(parsed.String(), "/"), "/v1"), warehouse, nil
}

// secrets returns the values that must not appear in a message.
func (c config) secrets() (list []string) {
	for name, value := range c {
		lower := strings.ToLower(name)
		for _, word := range []string{"token", "credential", "secret", "authorization", "key", "password", "cookie"} {
			if strings.Contains(lower, word) {
				// The last part of ID:SECRET or of "Bearer TOKEN" may be echoed alone.
				list = append(list, value, value[strings.IndexAny(value, ": ")+1:])
				break
			}
		}
	}
	return list
}
