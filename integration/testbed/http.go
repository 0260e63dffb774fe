package testbed

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// Get sends a GET request to a node.
func (c *Cluster) Get(id int, path string) (status int, body string) {
	c.Helper()
	return c.HTTP(id, http.MethodGet, path, "")
}

// HTTP sends a request to a node. Without a response, it returns status 0 and the error's text.
func (c *Cluster) HTTP(id int, method, path, document string) (status int, body string) {
	c.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: c.Dial}}
	request := Try(http.NewRequestWithContext(c.Ctx(), method, "http://"+c.HTTPLogin+HostName(id)+":9644"+path,
		strings.NewReader(document))).OrFail(c.T)
	answer, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	return answer.StatusCode, string(Try(io.ReadAll(answer.Body)).OrFail(c.T))
}

// GetJSON reads a document of a node's HTTP API.
func GetJSON[T any](c *Cluster, id int, path string) (document T) {
	c.Helper()
	status, body := c.Get(id, path)
	if status != http.StatusOK {
		c.Fatalf("node %d answers %s with %d: %s", id, path, status, body)
	}
	c.Must(json.Unmarshal([]byte(body), &document))
	return document
}

// ExpectResponse sends "METHOD PATH", and checks the status and some words of the response.
func (c *Cluster) ExpectResponse(id int, request string, want int, words ...string) string {
	c.Helper()
	method, path, _ := strings.Cut(request, " ")
	status, body := c.HTTP(id, method, path, "{}")
	for _, word := range append(words, "") {
		if status != want || !strings.Contains(body, word) {
			c.Fatalf("%s: %d %.3000s, want %d and %q", request, status, body, want, word)
		}
	}
	return body
}

// Findings returns the health findings of a node, one on each line.
func (c *Cluster) Findings(id int) string {
	c.Helper()
	var text strings.Builder
	for _, f := range GetJSON[view.Health](c, id, view.PathHealth).Findings {
		fmt.Fprintf(&text, "\n%s %s: %s %s", f.Severity, f.Check, f.What, f.Advice)
	}
	return text.String()
}

// ExpectHealth checks that a node promptly reports exactly these findings, in order. It returns the report.
func (c *Cluster) ExpectHealth(id int, checks ...string) string {
	c.Helper()
	begun := time.Now()
	health := GetJSON[view.Health](c, id, view.PathHealth)
	var found []string
	for _, finding := range health.Findings {
		found = append(found, finding.Check)
	}
	if took := time.Since(begun); !slices.Equal(found, checks) || took > 4*time.Second {
		c.Errorf("node %d finds %v after %v, want %v: %+v", id, found, took, checks, health)
	}
	return fmt.Sprint(health)
}
