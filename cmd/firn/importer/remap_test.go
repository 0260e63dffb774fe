//go:build integration

package importer

import (
	"strings"
	"testing"
)

func TestAnotherMappingIsRefusedUnlessItIsMeant(t *testing.T) {
	u := newUser(t)
	const flags = " --key id --time t"
	save(t, "d/1.json", `{"id":"a","t":"2026-05-01"}`)
	u.firn("import t d --create"+flags, 0)
	save(t, "d/2.json", `{"id":"b","t":"2026-05-02"}`)
	for _, other := range []string{"", " --dry-run", " --key id", " --time t", " --key t --time t", flags + " --value id",
		flags + " --time-zone Europe/Berlin", flags + " -H id"} {
		for _, files := range []string{"d", "d/2.json"} {
			u.firn("import t "+files+other, 1, "earlier:"+flags+";", "--change-mapping", "--id")
		}
	}
	u.firn("import t d/2.json --time t --time-zone UTC -k id", 0)

	save(t, "d/3.json", `{"id":"c"}`)
	u.firn("import t d/3.json --change-mapping --dry-run", 0, "no keys")
	u.firn("import t d/3.json --change-mapping", 0)
	u.firn("import t d"+flags, 1, "earlier: none")
	u.firn("import t d", 0, "imported 0 records")
	u.firn("import t d/1.json --id again --key t", 0)
	u.has("t", "%k", "a\nb\n\n2026-05-01\n")
}

func TestMappingOfARunWithoutRecordsDoesNotCount(t *testing.T) {
	u := newUser(t)
	long := strings.Repeat("n", 2*mappingBytes)
	save(t, "a.json", `{"`+long+`":1}`)
	u.firn("import t a.json --create -c cleanup.policy=compact", 1, "--key")
	u.firn("import t a.json --key "+long, 0)
	u.firn("import t a.json --key "+long, 0, "already imported")
	u.firn("import t a.json --key "+long+" --value "+long, 1, "--change-mapping")
}
