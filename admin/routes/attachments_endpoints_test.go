package routes

import (
	"strings"
	"testing"
)

func TestOnlyListedEndpointsReceiveCredentials(t *testing.T) {
	e := AttachEndpoints{Own: []string{"s3://own?endpoint=https://own.example"}, Allowed: []string{"https://Listed.example/"}}
	for url, allowed := range map[string]bool{
		"s3://b": true, "s3://b?endpoint=https://own.example/": true, "minio://b?endpoint=https://listed.example": true,
		"s3://b?endpoint=http://own.example": false, "s3://b?endpoint=https://own.example:444": false,
		"s3://b?%65ndpoint=https://listed.example.other.example": false,
	} {
		if err := e.Check(url); (err == nil) != allowed {
			t.Errorf("%s: %v", url, err)
		}
		own := url == "s3://b" || strings.HasSuffix(url, "https://own.example/")
		if err := (AttachEndpoints{Own: e.Own}).Check(url); (err == nil) != own {
			t.Errorf("%s without a list: %v", url, err)
		}
	}
}

func TestEndpointsForBearerTokensMustBeListed(t *testing.T) {
	own := []string{"azure://box?account=own"}
	listed := AttachEndpoints{Own: own, Allowed: []string{"https://other.blob.core.windows.net", "https://a.example"}}
	for url, allowed := range map[string]bool{
		"gs://b": true, "azure://b?account=own": true, "azure://b?account=other": false,
		"abfss://b@other.dfs.core.windows.net": false, "gs://b?endpoint=https://a.example": false,
		"azure://b?account=own&endpoint=https://a.example": false,
	} {
		if err := (AttachEndpoints{Own: own}).Check(url); (err == nil) != allowed || listed.Check(url) != nil {
			t.Errorf("%s: %v, and with a list %v", url, err, listed.Check(url))
		}
	}
}
