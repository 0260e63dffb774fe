package importer

import "testing"

func TestALogIsRefusedUntilAFlagSaysThatLinesAreValues(t *testing.T) {
	u := newUser(t)
	save(t, "day=1/app.log", "server started\r\n\n  # \xff,\n{\"a\":1}\nlast")
	save(t, "words.txt", "apple\npear\n")
	u.firn("import t words.txt --create", 1, `line 1 ("apple")`, "--input-format lines")
	u.firn("topic describe t", 1)
	u.firn("import t day=1 --create -p 1 --input-format lines", 0, "imported 5 records")
	u.firn("import t day=1 --input-format lines", 0, "imported 0 records")
	u.has("t", "%v", "server started\n\n  # \xff,\n{\"a\":1}\nlast\n")
}

func TestAFileThatWasBegunAsCSVNeedsNoEvidence(t *testing.T) {
	u := newUser(t)
	save(t, "words.txt", "fruit\npear\n")
	u.firn("import t words.txt --create --input-format csv", 0, "imported 1 record")
	u.firn("import t words.txt", 0, "1 in earlier runs")
}

func TestWhatADirectorySkipsIsNamed(t *testing.T) {
	u := newUser(t)
	for _, name := range []string{"d/a.jsonl", "d/_day=1/b.jsonl", "d/_old/c.jsonl", "d/.e.jsonl"} {
		save(t, name, `{"file":"`+name+`"}`)
	}
	u.firn("import t d --create", 0, "imported 2 records", "skipped 2 ", "d/.e.jsonl, d/_old/;")
	u.firn("import t d d/_old -f json", 0, "skipped 1 ", `"skipped"`, "d/_old/c.jsonl")
}
