//go:build linux && integration

package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/integration/bench/report"
)

func TestAClusterInOneProcessGivesAllFigures(t *testing.T) {
	work, err := json.Marshal(manyWork{Dir: t.TempDir(), Brokers: 4, Topics: 150, Changes: 2})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var output bytes.Buffer
		if err := runMany(t.Context(), bytes.NewReader(work), &output); err != nil {
			t.Fatal(err)
		}
		var values report.Values
		if err := json.Unmarshal(output.Bytes(), &values); err != nil {
			t.Fatal(err)
		}
		for _, metric := range entryOf(table(), "brokers-100").Metrics {
			if _, measured := values[metric]; !measured {
				t.Errorf("%s is not measured: %s", metric, strings.TrimSpace(output.String()))
			}
		}
		if values[report.MessagesOfChange] <= 0 || values[report.BytesOfOneMore] <= 0 {
			t.Errorf("nobody is told of a change: %v", values)
		}
	})
}
