//go:build integration

package importer

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestDirectoriesOfTableFormatsAreRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{
		"lake/delta/_delta_log/0.json", "lake/delta/day=1/a.parquet", "hudi/.hoodie/hoodie.properties", "hudi/2013/01/a.parquet",
		"iceberg/metadata/v1.metadata.json", "iceberg/data/a.parquet", "plain/metadata/a.json", "plain/a.parquet",
	} {
		save(t, name, "")
	}
	for arg, format := range map[string]string{
		"lake": "Delta Lake", "lake/delta": "Delta Lake", "lake/delta/day=1": "Delta Lake", "lake/**/*.parquet": "Delta Lake",
		"hudi": "Hudi", "iceberg": "Iceberg", "iceberg/data/*": "Iceberg",
	} {
		if _, err := find(t, arg); err == nil || !strings.Contains(err.Error(), format) {
			t.Errorf("%s: %v, want an error with %s", arg, err, format)
		}
	}
	if _, err := find(t, "lake/delta"); strings.Count(fmt.Sprint(err), "lake/delta") != 1 {
		t.Errorf("the path is not named once: %v", err)
	}
	inputs, err := find(t, "hudi/2013/01/a.parquet", "plain")
	if err != nil || len(inputs) != 3 || !strings.Contains(inputs[0].warning, "Hudi") || inputs[1].warning != "" {
		t.Errorf("%d inputs, %v", len(inputs), err)
	}
}

func TestEqualFilesInDifferentDirectoriesAreDifferentInputs(t *testing.T) {
	u := newUser(t)
	save(t, "sales/country=NO/a.csv", "n,m\n1,2\n")
	save(t, "sales/country=PT/a.csv", "n,m\n1,2\n")
	u.firn("import t sales --create --key country", 0, "imported 2 records", "the field country")
	u.firn("import t sales --key country", 0, "imported 0 records")
	u.has("t", "%k=%v", `NO={"n":1,"m":2,"country":"NO"}`+"\n"+`PT={"n":1,"m":2,"country":"PT"}`+"\n")

	// Releases without directory fields have stored their positions under the same names as this run.
	u.firn("import old sales/country=NO --create --no-directory-fields", 0)
	u.firn("import old sales/country=NO", 0, "already imported")
	u.has("old", "%v", `{"n":1,"m":2}`+"\n")
}

func TestFilesWithTheSameHeaderGetTheSameTypes(t *testing.T) {
	u := newUser(t)
	save(t, "a.csv", "zip,n,late\n10001,1.500,\n")
	save(t, "b.csv", "n,zip,late\n2,01569,true\n")
	save(t, "c.csv", "zip,other\n10001,x\n")
	u.stdin = "zip,n,late\n10002,3,\n"
	u.firn("import t - a.csv b.csv c.csv --create", 0)
	u.has("t", "%v", `{"zip":"10002","n":3,"late":null}
{"zip":"10001","n":1.500,"late":null}
{"n":2,"zip":"01569","late":true}
{"zip":10001,"other":"x"}
`)
}

func TestValuesInDoubtAreCounted(t *testing.T) {
	u := newUser(t)
	u.stdin = "n\tnote\n1\ta\\nb\nx\tc\\nd\ny\t\nz\t\n"
	var result imported
	out := u.firn("import t - --create --input-format csv --types n=number -f json", 0, `"x" in line 3`, "3 times in total", "--escape backslash")
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		t.Fatal(err)
	}
	var counts string
	for _, doubt := range result.Files[0].Doubts {
		counts += fmt.Sprintf("%q:%d ", doubt.Column, doubt.Count)
	}
	if counts != `"":2 "n":3 ` || len(result.Files[0].Notes) != 2 {
		t.Errorf("%+v", result.Files[0])
	}
	u.firn("import t - --escape quote", 2, "backslash")
	u.firn("import t - --empty-rows drop", 2, "keep or skip")
}

func TestAPositionWithoutDirectoryFieldsStandsForOneFile(t *testing.T) {
	u := newUser(t)
	for _, name := range []string{"d/all.csv", "d/day=1/a.csv", "d/day=2/a.csv"} {
		save(t, name, "n,m\n1,2\n")
	}
	const plain, first, second = `{"n":1,"m":2}` + "\n", `{"n":1,"m":2,"day":1}` + "\n", `{"n":1,"m":2,"day":2}` + "\n"
	u.firn("import old d/day=1 --create --no-directory-fields", 0)
	for range 2 {
		u.firn("import new d --create", 0)
		u.has("new", "%v", plain+first+second)
		u.firn("import old d/day=1 d/day=2", 0, "without the fields of its directories")
		u.has("old", "%v", plain+second)
	}
}
