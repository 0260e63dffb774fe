package rowfile

import "testing"

func TestTextWithoutEvidenceOfAFormatIsRefused(t *testing.T) {
	for name, content := range map[string]string{
		"app.log":     "server started\nuser logged in\n",
		"commas.log":  "INFO server started, port open\nWARN disk is low, free some\n",
		"times.log":   "[2026-01-01 10:00:00] started\n[2026-01-01 10:00:01] stopped\n",
		"python.log":  "2026-01-01 10:00:00,123 INFO a\n2026-01-01 10:00:01,456 INFO b\n",
		"levels.log":  "INFO\tstarted\nINFO\tready\nINFO\tstopped\n",
		"short.log":   "INFO,server started\nWARN,disk low\n",
		"levels.txt":  "info,server started\nwarn,port 8080\nerror,user 1234\n",
		"app.log.1":   "web,server started\ndb,disk low\n",
		"ragged.log":  "hello,world\nb\nc\nd,e,f\ng\n",
		"pairs.log":   "level=info,msg=started\nlevel=warn,msg=slow\n",
		"events.txt":  "web,server started\ndb,disk low\n",
		"stdin":       "First name\tCity\nAda\tRome\n",
		"words.txt":   "apple\npear\n",
		"strings":     "\"a\"\n\"b\"\n",
		"quote":       "\"a\n",
		"base64":      "YQ==,eyJuIjoxfQ==\nYg==,eyJuIjoyfQ==\n",
		"table.json":  "a,b\n1,2\n",
		"mails.csv":   "ada@example.com\nalan@example.com\n",
		"planes.csv":  "N14228,UA\nN24211,AA\n",
		"prices.csv":  "tea,$4\nrice,$5\n",
		"numbers.csv": "1\n2\n",
		"users.csv":   "ada1815,x\nalan1912,y\n",
		"missing.csv": "ada,NA\nalan,3\n",
		"mysql.csv":   "ada,\\N\nalan,London\n",
		"o-0-0.csv":   "YWJj,aGVsbG8gd29ybGQh\nYWJk,b3RoZXIgdmFsdWUh\n",
		"tildes.csv":  "a~b\nx~y\n",
	} {
		t.Run(name, textCase{content: content, options: Options{Name: name}, told: "--input-format lines"}.run)
	}
}

func TestTheContentOrTheNameIsEvidenceOfAFormat(t *testing.T) {
	for name, c := range map[string]textCase{
		"string.json":     {content: `"asd"`, rows: `"asd"`},
		"strings.jsonl":   {content: "\"a\"\n\"b\"\n", rows: "\"a\"\n\"b\""},
		"true.json":       {content: "true", rows: "true"},
		"numbers":         {content: "1\n2\n", rows: "1\n2"},
		"array":           {content: "[1\n]", rows: "1"},
		"long array":      {content: "[1,\n2,\nnull]", rows: "1\n2\nnull"},
		"names.CSV.gz":    {content: "\"name\"\n\"Ada\"\n", rows: `{"name":"Ada"}`, told: "one column"},
		"names.zip":       {content: zipped("name\nAda\n", "a.csv"), rows: `{"name":"Ada"}`, told: "one column"},
		"ids":             {content: "id\n1\n", rows: `{"id":1}`, told: "one column"},
		"people.tsv":      {content: "First name\tCity\nAda\tRome\n", rows: `{"First name":"Ada","City":"Rome"}`},
		"units":           {content: "place,Q1 2026 [€]\nRome,4\n", rows: `{"place":"Rome","Q1 2026 [€]":4}`},
		"table.log":       {content: "level,ms\nINFO,4\n", rows: `{"level":"INFO","ms":4}`},
		"errors.csv":      {content: "info,error\nAda,late\n", rows: `{"info":"Ada","error":"late"}`},
		"regions.csv":     {content: "year,NA\n2026,4\n", rows: `{"year":2026,"NA":4}`},
		"hashes.csv":      {content: "sha256,path\nab12cd34,a\n", rows: `{"sha256":"ab12cd34","path":"a"}`},
		"ordinals.csv":    {content: "1st,2nd\nAda,Alan\n", rows: `{"1st":"Ada","2nd":"Alan"}`},
		"survey.csv":      {content: "Why: or why not?,Who\nso,me\n", rows: `{"Why: or why not?":"so","Who":"me"}`},
		"a progress bar":  {content: "1%\r2%\r3%\rdone\n", options: Options{Format: Lines}, rows: "1%\r2%\r3%\rdone"},
		"a flag for CSV":  {content: "a\nb\n", options: Options{Format: CSV}, rows: `{"a":"b"}`, told: "one column"},
		"a flag for JSON": {content: "\"a\"\n", options: Options{Format: JSONLines}, rows: `"a"`},
	} {
		c.options.Name = name
		t.Run(name, c.run)
	}
}

func TestArraysInJSONLinesAreSplitOnlyOnRequest(t *testing.T) {
	const batches = `[{"a":1},{"a":2}]` + "\n" + `[{"a":3}]`
	for name, c := range map[string]textCase{
		"one.jsonl":      {content: "[1,2]\n", told: "--input-format jsonl"},
		"batches.ndjson": {content: batches, told: "--input-format jsonl"},
		"lines.jsonl":    {content: batches, options: Options{Format: JSONLines}, rows: batches},
		"elements.jsonl": {content: "[1,2]\n", options: Options{Format: JSON}, rows: "1\n2"},
	} {
		c.options.Name = name
		t.Run(name, c.run)
	}
}
