package storeurl

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseFindsTheLocationAndTheEndpoint(t *testing.T) {
	const lake = "abfss://box@acme.dfs.core.windows.net/p"
	for text, want := range map[string]string{
		"minio://box/p/?endpoint=http://a.example/": "s3://box/p http://a.example",
		"gs://box":                   "gs://box ",
		"file:///a//b/":              "file:///a/b ",
		"azure://box/p?account=acme": lake + " https://acme.blob.core.windows.net",
		"wasbs://box@acme.blob.core.windows.net/p/": lake + " https://acme.blob.core.windows.net",
		lake + "?endpoint=http://a.example/acme":    lake + " http://a.example/acme",
		"abfs://box@acme.dfs.core.chinacloudapi.cn": "abfss://box@acme.dfs.core.chinacloudapi.cn https://acme.blob.core.chinacloudapi.cn",
	} {
		if u, err := Parse(text); err != nil || u.Location()+" "+u.Endpoint() != want {
			t.Errorf("%s: %s %s, %v", text, u.Location(), u.Endpoint(), err)
		}
	}
	if got := CanonicalAzure("wasb://box@acme.blob.core.windows.net/p/a.blob.b"); got != lake+"/a.blob.b" {
		t.Error(got)
	}
}

func TestParseRejectsMistakesWithoutQuotingThem(t *testing.T) {
	for _, text := range []string{
		"", "AccountKey=topsecret", "gs://", "gs://topsecret@box", "https://box?sig=topsecret", "azure://box", "azure://box?account=a.example/x",
		"abfss://box:topsecret@acme.dfs.core.windows.net", "abfss://acme.dfs.core.windows.net", "abfss://box@acme.dfs.example",
		"file:///data/c#/bucket", "s3://box/p # topsecret", "s3://box/p#",
	} {
		if _, err := Parse(text); err == nil || strings.Contains(err.Error(), "topsecret") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestEndpointsOfTheCloudsAreRecognized(t *testing.T) {
	for host, is := range map[string]func(string) bool{"googleapis.com": IsGoogle, "blob.core.windows.net": IsAzure} {
		for form, want := range map[string]bool{
			"https://a.%s": true, "http://a.%s": false, "https://a%s": false, "https://a.%s.example": false, "https://a.example/.%s": false,
		} {
			if endpoint := fmt.Sprintf(form, host); is(endpoint) != want {
				t.Errorf("%s: want %t", endpoint, want)
			}
		}
	}
}

// Tables store the location. An account in a DNS zone has no name below core.windows.net.
func TestLocationOfAnAzureAccountInADNSZoneNamesItsHost(t *testing.T) {
	const want = "abfss://box@acme.z12.dfs.storage.azure.net/p"
	for _, text := range []string{"azure://box/p?account=acme&endpoint=https://acme.z12.blob.storage.azure.net", want} {
		if u, err := Parse(text); err != nil || u.Location() != want {
			t.Errorf("%s: %s, %v", text, u.Location(), err)
		}
	}
}

// With a token, the files would be written to one account while the table's paths name the other.
func TestParseRejectsTheEndpointOfAnotherAzureAccount(t *testing.T) {
	if u, err := Parse("azure://box/p?account=acme&endpoint=https://other.blob.core.windows.net"); err == nil {
		t.Errorf("%s is stored at %s", u.Location(), u.Endpoint())
	}
}

// firn.export.warehouse relies on Parse to reject credentials, and its value is not hidden.
func TestParseRejectsASharedAccessSignature(t *testing.T) {
	for _, text := range []string{
		"abfss://box@acme.dfs.core.windows.net/p?sv=2024-11-04&sig=topsecret", "azure://box?account=acme&sig=topsecret",
		"azure://box?account=acme&endpoint=https://acme.blob.core.windows.net?sig=topsecret", "gs://box?access_token=topsecret",
	} {
		if _, err := Parse(text); err == nil || strings.Contains(err.Error(), "topsecret") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
