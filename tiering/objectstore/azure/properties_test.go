package azure

import (
	"testing"

	"github.com/firnlog/firn/internal/storeurl"
)

func TestPropertiesNameTheAccountsHostOutsideThePublicCloud(t *testing.T) {
	for endpoint, want := range map[string]string{
		"": "", "https://acme.blob.core.windows.net": "", "http://127.0.0.1:10000/acme": "",
		"https://acme.blob.core.usgovcloudapi.net": "acme.blob.core.usgovcloudapi.net",
		"https://acme.blob.core.chinacloudapi.cn":  "acme.blob.core.chinacloudapi.cn",
		"https://acme.z7.blob.storage.azure.net":   "acme.z7.blob.storage.azure.net",
	} {
		text := "azure://lake?account=acme"
		if endpoint != "" {
			text += "&endpoint=" + endpoint
		}
		location, err := storeurl.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Properties(t.Context(), location); err != nil || got["adls.account-host"] != want {
			t.Errorf("%s: got %v, %v", endpoint, got, err)
		}
	}
}
