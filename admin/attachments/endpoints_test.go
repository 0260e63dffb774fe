package attachments

import (
	"testing"
)

func TestOnlyListedEndpointsReceiveCredentials(t *testing.T) {
	e := Endpoints{Own: []string{"s3://own?endpoint=https://own.example"}, Allowed: []string{"https://Listed.example/"}}
	for url, allowed := range map[string]bool{
		"s3://b": true, "s3://b?endpoint=https://own.example/": true, "minio://b?endpoint=https://listed.example": true,
		"s3://b?endpoint=http://own.example": false, "s3://b?endpoint=https://own.example:444": false,
		"s3://b?%65ndpoint=https://listed.example.other.example": false,
	} {
		if err := e.Check(url); (err == nil) != allowed {
			t.Errorf("%s: %v", url, err)
		}
		if err := (Endpoints{}).Check(url); err != nil {
			t.Errorf("without a list: %v", err)
		}
	}
}
