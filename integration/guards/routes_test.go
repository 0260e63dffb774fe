//go:build integration

package guards

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// routeRow says how to make a route of an HTTP listener work hard.
type routeRow struct {
	pattern string
	name    string   // replaces private in the path
	query   string   // is always sent
	repeat  string   // a parameter that is also sent as often as a header allows
	bodies  []string // the largest, deepest, most repeated and most referencing ones
	status  int      // of the first request by admin, if it is not 200
	// stranger is the status for a user without ACLs, if it is not 403.
	stranger int
	// allocates and returns are the MiB that the route may need because of stored data or a parser.
	allocates, returns int64
}

// endpoint is the address of an HTTP listener.
type endpoint string

type reply struct {
	status                    int
	start                     string // of the body
	sent, received, allocated int64
}

// call reads the response while it still sends, since a denial does not wait for the body.
func (e endpoint) call(t testing.TB, user, line, body string) (r reply) {
	t.Helper()
	conn, err := net.Dial("tcp", string(e))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	request := fmt.Appendf(nil, "%s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic %s\r\nContent-Length: %d\r\n\r\n%s",
		line, base64.StdEncoding.EncodeToString([]byte(user+":"+password)), len(body), body)
	r.sent, r.allocated = int64(len(request)), allocated(func() {
		go conn.Write(request)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%.80s: %v", line, err)
		}
		start, _ := io.ReadAll(io.LimitReader(response.Body, 16<<10))
		rest, _ := io.Copy(io.Discard, response.Body)
		r.status, r.start, r.received = response.StatusCode, string(start), int64(len(start))+rest
	})
	return r
}

func (e endpoint) must(t testing.TB, line, body string) string {
	t.Helper()
	r := e.call(t, admin, line, body)
	if r.status != http.StatusOK {
		t.Fatalf("%s: %d %.300s", line, r.status, r.start)
	}
	return r.start
}

// numbered joins copies of an element with commas, each with its number in place of @.
func numbered(element string, count int) string {
	list := make([]string, count)
	for i := range list {
		list[i] = strings.ReplaceAll(element, "@", strconv.Itoa(i))
	}
	return strings.Join(list, ",")
}

// scaled returns a size with -full-size, and a tenth of it otherwise.
func scaled(size int) int {
	if *fullSize {
		return size
	}
	return size / 10
}

// private is the name of the topic, the group and the subject in all paths.
const private = "private"

var wildcard = regexp.MustCompile(`\{\w+\}`)

func (row routeRow) line(values *strings.Replacer, name string) string {
	return wildcard.ReplaceAllLiteralString(values.Replace(row.pattern), name) + "?" + row.query
}

// checkRoutes sends the requests of all rows, first without ACLs. values are the wildcards that are not private.
func (e endpoint) checkRoutes(t *testing.T, patterns []string, rows []routeRow, values *strings.Replacer) {
	for _, pattern := range patterns {
		if !slices.ContainsFunc(rows, func(row routeRow) bool { return row.pattern == pattern }) {
			t.Errorf("the route %s has no row", pattern)
		}
	}
	generic := []string{`{"a":` + strings.Repeat("[", 1<<20), `{"a":[` + strings.Repeat("{},", 300_000) + `{}]}`}
	for _, row := range rows {
		if !slices.Contains(patterns, row.pattern) {
			t.Errorf("the row %s has no route", row.pattern)
		}
		for _, body := range append(generic[1:], row.bodies...) {
			e.checkDenial(t, row, row.line(values, cmp.Or(row.name, private)), body)
		}
	}
	for _, row := range rows {
		line, bodies := row.line(values, cmp.Or(row.name, private)), []string{""}
		if row.bodies != nil {
			bodies = slices.Concat(row.bodies, generic)
		}
		for i, body := range bodies {
			if r := e.checkBounds(t, row, line, body); i == 0 && r.status != cmp.Or(row.status, http.StatusOK) {
				t.Errorf("%s: %d %.200s", row.pattern, r.status, r.start)
			}
		}
		parameter := "&" + cmp.Or(row.repeat, "q=a")
		e.checkBounds(t, row, line+strings.Repeat(parameter, min(scaled(9900), 350_000/len(parameter))), "")
		if long := row.line(values, strings.Repeat("n", scaled(170_000))); long != line {
			e.checkBounds(t, row, long, "")
		}
	}
}

func (e endpoint) checkDenial(t *testing.T, row routeRow, line, body string) {
	const most = 2 << 20 // less than it takes to read the body
	r := e.call(t, nobody, line, body)
	if r.allocated > most {
		awaitQuiet(t)
		r = e.call(t, nobody, line, body)
	}
	reveals := strings.Contains(r.start, private) && !strings.Contains(line+body, private)
	if r.status != cmp.Or(row.stranger, http.StatusForbidden) || r.allocated > most || reveals {
		t.Errorf("%s without ACLs allocates %d KiB: %d %.200s", row.pattern, r.allocated>>10, r.status, r.start)
	}
}

// awaitQuiet waits for the end of the background work that earlier requests have begun, such as the upload after a seal.
// Its allocations would count as those of the next request.
func awaitQuiet(t *testing.T) {
	const period, most = 500 * time.Millisecond, 1 << 20
	for range 60 {
		if allocated(func() { retry.Sleep(t.Context(), period) }) < most {
			return
		}
	}
	t.Fatal("the node keeps allocating without a request")
}

// checkBounds counts garbage too, and with it the work of the controller and the logs.
func (e endpoint) checkBounds(t *testing.T, row routeRow, line, body string) reply {
	const base, perByte, echoes = 8 << 20, 64, 3
	r := e.call(t, admin, line, body)
	most := base + row.allocates<<20 + perByte*r.sent
	if r.allocated > most && (r.status != http.StatusOK || strings.HasPrefix(line, "GET")) {
		awaitQuiet(t)
		r = e.call(t, admin, line, body) // it has changed nothing
	}
	report := t.Logf
	if r.allocated > most || r.received > 256<<10+row.returns<<20+echoes*r.sent {
		report = func(format string, args ...any) { t.Errorf("too costly: "+format, args...) }
	}
	report("%s: sent %d KiB, allocated %d, received %d: %d %.100q", row.pattern, r.sent>>10, r.allocated>>10, r.received>>10, r.status, r.start)
	return r
}
