// Package httpaddr tells a client that has reached a broker where that broker's HTTP listener is. The client requests
// it with a tagged field of DescribeCluster, which other brokers ignore, and a node responds with the result of
// Listener.For. The command line and broker/api use it. It opens no connection and resolves no name.
package httpaddr

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// ClusterHeader is the HTTP header in which a client names the cluster that it expects at a discovered address. Behind
// a tunnel or a port mapping, a different cluster may be listening there.
const ClusterHeader = "Firn-Cluster"

// Listener describes a node's HTTP listener or the listener of its schema registry.
type Listener struct {
	Host string // the host that the listener is bound to, from firn.http.listener or firn.registry.listener
	Port int    // the bound port
	TLS  bool
	// firn.http.advertised.listener or firn.registry.advertised.listener, in a form that Parse accepts; empty if unset.
	Advertised string
}

// Place is the address at which a client can reach a listener, or the reason why it cannot.
type Place struct {
	Address string `json:"address,omitempty"` // HOST:PORT
	TLS     bool   `json:"tls,omitempty"`
	// ServerName, if set, is the host name against which to verify the TLS certificate instead of the host of Address.
	ServerName string `json:"server_name,omitempty"`
	Problem    string `json:"problem,omitempty"`
	// Client is the client's IP:PORT as the broker sees it, if that is on loopback and the broker has bound Address. A
	// client that has this address is on the broker's machine.
	Client string `json:"client,omitempty"`
}

// Parse parses an advertised address: HOST:PORT, :PORT or a URL without a path. An omitted scheme or host is empty, and
// a URL's port defaults to 80 or 443.
func Parse(advertised string) (scheme, host, port string, err error) {
	text := advertised
	if !strings.Contains(text, "://") {
		text = "//" + text
	}
	u, err := url.Parse(text)
	if err == nil {
		port = cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
		number, _ := strconv.ParseUint(port, 10, 32)
		address, _ := netip.ParseAddr(u.Hostname())
		plain := u.User == nil && u.RawQuery == "" && u.Fragment == "" && (u.Path == "" || u.Path == "/")
		known := u.Scheme == "" || u.Scheme == "http" || u.Scheme == "https"
		if plain && known && number > 0 && number < 1<<16 && !address.IsUnspecified() {
			return u.Scheme, u.Hostname(), port, nil
		}
	}
	return "", "", "", fmt.Errorf("clients cannot connect to %q: use HOST:PORT, :PORT or https://HOST", advertised)
}

// For returns where a client can reach the listener. brokerHost is the host under which the client knows the broker.
// local and remote are the broker's and the client's addresses on their Kafka connection.
func (l Listener) For(brokerHost string, local, remote netip.Addr) Place {
	return l.place("HTTP listener", "firn.http.listener", brokerHost, local, remote)
}

// ForClient is like For, and also sets Place.Client. remote is the client's end of the Kafka connection.
func (l Listener) ForClient(brokerHost string, local netip.Addr, remote net.Addr) Place {
	client, _ := netip.ParseAddrPort(fmt.Sprint(remote)) // zero if it is not an IP address
	place := l.For(brokerHost, local, client.Addr().Unmap().WithZone(""))
	if client.Addr().IsLoopback() && l.Advertised == "" {
		place.Client = client.String()
	}
	return place
}

func (l Listener) place(name, setting, brokerHost string, local, remote netip.Addr) Place {
	if scheme, host, port, err := Parse(l.Advertised); err == nil {
		secured := scheme == "https" || scheme == "" && l.TLS
		return Place{Address: net.JoinHostPort(cmp.Or(host, brokerHost), port), TLS: secured}
	}
	port := strconv.Itoa(l.Port)
	place := Place{Address: net.JoinHostPort(l.Host, port), TLS: l.TLS}
	bound, notAnAddress := netip.ParseAddr(l.Host)
	loopback := l.Host == "localhost" || bound.Unmap().IsLoopback()
	switch {
	case l.Host == "" || bound.Unmap().IsUnspecified():
		place.Address = net.JoinHostPort(brokerHost, port)
	case loopback && !remote.IsLoopback() && remote != local:
		return Place{Problem: fmt.Sprintf("its %s %s accepts only local connections: run the command on that "+
			"machine, or set %s=0.0.0.0:%s on the node", name, place.Address, setting, port)}
	case l.TLS && (loopback || notAnAddress == nil):
		place.ServerName = brokerHost
	}
	return place
}

// tag is the DescribeCluster tagged field for the HTTP listener's address. It is the first of firn's own tag numbers.
const tag = 10_000

// Request returns a DescribeCluster request that also asks for the Place of the HTTP listener.
func Request() *kmsg.DescribeClusterRequest { return requestWith(tag) }

func requestWith(tag uint32) *kmsg.DescribeClusterRequest {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.UnknownTags.Set(tag, []byte{1})
	return request
}

// Asks reports whether a request was built by Request.
func Asks(request *kmsg.DescribeClusterRequest) bool {
	return kafka.Tagged(&request.UnknownTags, tag) != nil
}

// Tell adds p to a DescribeCluster response as the address of the HTTP listener.
func (p Place) Tell(response *kmsg.DescribeClusterResponse) { p.addTo(response, tag) }

func (p Place) addTo(response *kmsg.DescribeClusterResponse, tag uint32) {
	text, _ := json.Marshal(p) // strings and a boolean can always be encoded
	response.UnknownTags.Set(tag, text)
}

// PlaceFrom returns the Place that Tell added to a response, and whether there is one.
func PlaceFrom(response *kmsg.DescribeClusterResponse) (place Place, found bool) {
	return placeIn(response, tag)
}

func placeIn(response *kmsg.DescribeClusterResponse, tag uint32) (place Place, found bool) {
	err := json.Unmarshal(kafka.Tagged(&response.UnknownTags, tag), &place)
	return place, err == nil && place.Address+place.Problem != ""
}
