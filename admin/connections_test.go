package admin

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/admin/view"
)

const probeHeader = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n"

// exchange sends the rest of a request, and returns the status of the response, or 0 if there is none.
func exchange(conn net.Conn, text string) int {
	go io.WriteString(conn, text)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func TestAnAddressHasALimitedNumberOfHTTPConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := serverWith(Access{})
		dial := inMemory(t, s)
		first := dial("busy")
		for range 255 {
			dial("busy")
			synctest.Wait()
		}
		expect := func(what string, conn net.Conn, want int) {
			t.Helper()
			if got := exchange(conn, probeHeader+"\r\n"); got != want {
				t.Errorf("%s: status %d, want %d", what, got, want)
			}
			synctest.Wait()
		}
		expect("above the limit", dial("busy"), 0)
		expect("another address", dial("other"), 200)
		expect("within the limit", first, 200)
		expect("in place of an idle connection", dial("busy"), 200)
		expect("the idle connection", first, 0)
	})
}

func TestHeadersAndBodiesShareOneMemoryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := serverWith(Access{})
		dial, large := inMemory(t, s), probeHeader+"Cookie: "+strings.Repeat("x", 300<<10)
		body := strings.Repeat(" ", 2<<20) + `{"topic":"cold"}`
		pin := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", view.PathPins, len(body), body)
		expect := func(what string, conn net.Conn, request string, want int) {
			t.Helper()
			if got := exchange(conn, request); got != want {
				t.Fatalf("%s: status %d, want %d", what, got, want)
			}
			synctest.Wait()
		}
		beginLargeHeaders := func(from string) {
			for range 30 {
				go io.WriteString(dial(from), large)
				synctest.Wait()
			}
		}
		beginLargeHeaders("busy")
		expect("a large header", dial("busy"), large+"\r\n\r\n", 0)
		expect("a large body", dial("busy"), pin, 503)
		expect("a large body of another address", dial("other"), pin, 200)
		beginLargeHeaders("second")
		expect("a large body when all memory is in use", dial("other"), pin, 503)
		expect("a probe", dial("busy"), probeHeader+"\r\n", 200)
		time.Sleep(headerTimeout + time.Second)
		kept := dial("busy")
		for range 30 {
			expect("a large header after the others have ended", kept, large+"\r\n\r\n", 200)
		}
	})
}
