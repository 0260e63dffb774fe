package storeurl

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"
)

// azureDomains are the storage domains of Azure's public, US Government and Chinese clouds.
var azureDomains = []string{"core.windows.net", "core.usgovcloudapi.net", "core.chinacloudapi.cn"}

// zoneDomain is the domain of Azure's DNS zone endpoints, which have the form ACCOUNT.ZONE.SERVICE.storage.azure.net.
const zoneDomain = "storage.azure.net"

// IsAzure reports whether endpoint is an HTTPS URL in one of the domains of Azure Blob Storage.
func IsAzure(endpoint string) bool {
	return azureDomain(endpoint) != "" || isBelow(endpoint, "blob."+zoneDomain)
}

func azureDomain(endpoint string) string {
	for _, domain := range azureDomains {
		if isBelow(endpoint, "blob."+domain) {
			return domain
		}
	}
	return ""
}

// Account returns the storage account of an azure:// URL.
func (u URL) Account() string { return u.Query().Get("account") }

// AccountHost returns the host name that query engines use for the storage account of an azure:// URL, such as
// ACCOUNT.dfs.core.windows.net.
func (u URL) AccountHost() string {
	if isBelow(u.Endpoint(), "blob."+zoneDomain) {
		return u.Account() + "." + hostLabels(u.Endpoint())[1] + ".dfs." + zoneDomain
	}
	return u.Account() + ".dfs." + cmp.Or(azureDomain(u.Endpoint()), azureDomains[0])
}

// hostLabels returns the lower-case DNS labels of an endpoint's host. IsAzure(endpoint) must be true.
func hostLabels(endpoint string) []string {
	parsed, _ := url.Parse(endpoint) // IsAzure has parsed it
	return strings.Split(strings.ToLower(parsed.Hostname()), ".")
}

// checkAccount validates the storage account of an azure:// URL, and checks that an Azure endpoint belongs to that
// account. It is strict, because the account becomes part of a host name.
func (u URL) checkAccount() error {
	if a := u.Account(); len(a) < 3 || len(a) > 24 || strings.Trim(a, "abcdefghijklmnopqrstuvwxyz0123456789") != "" {
		return errors.New("an azure:// URL requires account=NAME, of 3 to 24 lower-case letters and digits")
	}
	if IsAzure(u.Endpoint()) {
		// Ignore a suffix such as "-secondary", which denotes another endpoint of the same account.
		if owner, _, _ := strings.Cut(hostLabels(u.Endpoint())[0], "-"); owner != u.Account() {
			return errors.New("the endpoint in the object store's URL belongs to another account: correct or remove it")
		}
	}
	return nil
}

func azureLocation(u URL) string {
	return "abfss://" + u.Host + "@" + u.AccountHost() + strings.TrimRight(u.Path, "/")
}

func isAzureLocation(scheme string) bool {
	return scheme == "abfss" || scheme == "abfs" || scheme == "wasbs" || scheme == "wasb"
}

// fromAzureLocation converts a query engine's location, such as abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PREFIX,
// to an azure:// URL.
func fromAzureLocation(u URL) (URL, error) {
	account, rest, _ := strings.Cut(u.Host, ".")
	service, domain, _ := strings.Cut(rest, ".")
	host, known := account+".blob."+domain, slices.Contains(azureDomains, domain)
	if next, inZone := strings.CutSuffix(domain, "."+zoneDomain); inZone {
		zone := service
		service, host, known = next, account+"."+zone+".blob."+zoneDomain, strings.TrimRight(zone, "0123456789") == "z"
	}
	_, hasPassword := u.User.Password()
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil || hasPassword || service != "dfs" && service != "blob" || !known || query.Has("account") {
		return URL{}, errors.New("an Azure location must be abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PREFIX, " +
			"without credentials")
	}
	query.Set("account", account)
	if domain != azureDomains[0] && !query.Has("endpoint") {
		query.Set("endpoint", "https://"+host)
	}
	return URL{url.URL{Scheme: Azure, Host: u.User.Username(), Path: u.Path, RawQuery: query.Encode()}}, nil
}

// CanonicalAzure returns the abfss:// spelling of an Azure location, and any other text unchanged.
func CanonicalAzure(location string) string {
	scheme, rest, _ := strings.Cut(location, "://")
	if !isAzureLocation(scheme) {
		return location
	}
	host, _, _ := strings.Cut(rest, "/")
	return "abfss://" + strings.Replace(host, ".blob.", ".dfs.", 1) + rest[len(host):]
}
