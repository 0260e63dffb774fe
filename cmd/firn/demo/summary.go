package demo

import (
	"fmt"
	"io"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// The default addresses of a broker.
const (
	UsualKafka = "127.0.0.1:9092"
	UsualHTTP  = "127.0.0.1:9644"
)

// flightsPage is the URL fragment of the demo topic's page in the console.
const flightsPage = "#/topics/" + topic

// WriteText prints the summary.
func (s *Summary) WriteText(w io.Writer) error {
	stored := human.Bytes(s.RemoteBytes)
	if s.PlainBytes > s.RemoteBytes {
		stored += " (packed from " + human.Bytes(s.PlainBytes) + ")"
	}
	_, err := fmt.Fprintf(w, `
  events    %d (%s), identical each time they were read
  bucket    %s in %d objects, offsets 0–%d
  local     %s, offsets %d–%d
  restored  offsets 0–%d in %.2f s, from the bucket alone
  table     %d rows in %s, as Apache Iceberg
  time      %.1f s in total; produce %.1f s, uploaded after %.1f s, replay %.2f s (%.0f events/s)
`, s.Events, human.Bytes(s.EventBytes), stored, s.Objects, s.RemoteEnd-1,
		human.Bytes(s.LocalBytes), s.LocalStart, s.Events-1, s.RestoredEnd-1, s.RestoreSeconds,
		s.TableRows, human.Bytes(s.TableBytes),
		s.Seconds, s.ProduceSeconds, s.TierSeconds, s.ReplaySeconds, s.ReplayRate)
	if err != nil {
		return err
	}
	lead, table := "Query the table with DuckDB:", s.Table
	if table == "" {
		lead, table = "`firn demo --dir demo` keeps the table, for a query with DuckDB:", "demo/"+tableDir
	}
	_, err = fmt.Fprintf(w, `
%s
  select carrier, count(*) as flights, round(avg(departure_delay_min)) as delay
  from iceberg_scan('%s') group by carrier order by flights desc;
`, lead, strings.ReplaceAll(table, "'", "''"))
	return err
}

// WriteNext prints suggested next steps after the demo. store is the bucket's URL, or "" if the bucket is in the data
// directory.
func (s *Summary) WriteNext(w io.Writer, store string) error {
	serve, console := "firn serve", "Its console is on http://"+UsualHTTP+"/; `firn demo --keep` shows the flights there."
	if s.Dir != "" {
		serve += " --data-dir " + cli.ShellWord(s.Dir)
		if store != "" {
			serve += " --set " + cli.ShellWord("firn.object.store="+store)
		}
		console = "While that broker runs, its console shows the flights:\n  http://" + UsualHTTP + "/" + flightsPage
	}
	_, err := fmt.Fprintf(w, `
Next steps (make build puts the binary in bin/). Start a broker on 127.0.0.1:9092, for any Kafka client:
  %s
Then, in another terminal:
  firn topic create events -p 4 -c remote.storage.enable=true
  echo hello | kcat -b 127.0.0.1:9092 -t events -P
  kcat -b 127.0.0.1:9092 -t events -C -o beginning -e
  python3 -c 'from confluent_kafka import Producer; `+
		`p = Producer({"bootstrap.servers": "127.0.0.1:9092"}); p.produce("events", b"hello"); p.flush()'
  firn consume events -f json
  firn tier status

%s
`, serve, console)
	return err
}

// WriteServing prints the addresses of the broker that keeps running after the demo.
func WriteServing(w io.Writer, kafka, registry, console string) error {
	_, err := fmt.Fprintf(w, `
A broker keeps serving the flights until Ctrl-C, for any Kafka client on %s. Its data is kept.
Its schema registry is on http://%s.
In its console, try the key N730MQ from the time "14 Jan" until "14 Jan":
  %s
`, kafka, registry, console+flightsPage)
	return err
}
