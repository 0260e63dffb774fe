package config

import "testing"

func TestOnlyACopierPoolSizeThatWasSetLimitsUploads(t *testing.T) {
	const name = "remote.log.manager.copier.thread.pool.size"
	unset := set(t)
	altered, _ := Altered(unset, map[string]string{name: "10"})
	static := set(t, name+"=10")
	got := [3]int{unset.Tier.UploadConcurrency, static.Tier.UploadConcurrency, altered.Tier.UploadConcurrency}
	if want := [3]int{0, 10, 10}; got != want {
		t.Errorf("unset, set and altered give %v, want %v", got, want)
	}
}
