package config

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// several are settings of node 1 of three, as Kafka's documents give them.
const several = "node.id=1 process.roles=broker,controller controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093 " +
	"controller.listener.names=CONTROLLER listeners=PLAINTEXT://:9092,CONTROLLER://:9093 "

func TestKafkasOwnFilesSayWhoKeepsTheMetadata(t *testing.T) {
	controller := &Listener{Name: "CONTROLLER", Address: ":9093", Advertised: &HostPort{"localhost", 9093}}
	for _, test := range []struct {
		file   string
		want   Quorum
		alone  bool
		opened *Listener // for other nodes
	}{
		{"server.properties", Quorum{Roles: Roles{Broker: true, Controller: true}, Listener: controller}, true, nil},
		{"broker.properties", Quorum{Roles: Roles{Broker: true}}, false, nil},
		{"controller.properties", Quorum{Roles: Roles{Controller: true}, Listener: controller}, false, controller},
	} {
		t.Run(test.file, func(t *testing.T) {
			var sources Sources
			if err := sources.ReadFile("testdata/" + test.file); err != nil {
				t.Fatal(err)
			}
			cfg := load(t, sources)
			test.want.Servers, test.want.BrokerListener = []string{"localhost:9093"}, "PLAINTEXT"
			test.want.HeartbeatInterval, test.want.SessionTimeout = 2*time.Second, 9*time.Second
			test.want.BalanceLeaders, test.want.BalanceInterval = true, 5*time.Minute
			test.want.EarlyFailOver = true
			if diff := cmp.Diff(test.want, cfg.Quorum); diff != "" {
				t.Error(diff)
			}
			opened, needed := cfg.ControllerListener()
			if diff := cmp.Diff(test.opened, opened); diff != "" || needed != (opened != nil) || cfg.Alone() != test.alone {
				t.Errorf("alone %v, opens %v, needs it %v", cfg.Alone(), opened, needed)
			}
		})
	}
}

func TestAQuorumOfThree(t *testing.T) {
	cfg := set(t, strings.Fields(several+"inter.broker.listener.name=plaintext broker.heartbeat.interval.ms=500 "+
		"broker.session.timeout.ms=3000")...)
	want := Quorum{
		Roles:    Roles{Broker: true, Controller: true},
		Voters:   []Voter{{1, "a:9093"}, {2, "b:9093"}, {3, "c:9093"}},
		Listener: &Listener{Name: "CONTROLLER", Address: ":9093", Advertised: &HostPort{"a", 9093}}, BrokerListener: "PLAINTEXT",
		HeartbeatInterval: 500 * time.Millisecond, SessionTimeout: 3 * time.Second,
		EarlyFailOver: true, BalanceLeaders: true, BalanceInterval: 5 * time.Minute,
	}
	if diff := cmp.Diff(want, cfg.Quorum); diff != "" || cfg.Alone() {
		t.Errorf("alone %v: %s", cfg.Alone(), diff)
	}
	if listener, needed := cfg.ControllerListener(); listener == nil || !needed {
		t.Errorf("opens %v, needs it %v", listener, needed)
	}
}

// TestMistakesOfACluster has what Apache Kafka 4.4 refuses, too, but for two nodes with one id, of which it takes the
// last.
func TestMistakesOfACluster(t *testing.T) {
	for _, test := range []struct{ name, words, want string }{
		{"a controller that does not vote", "node.id=4", "--set: controller.quorum.voters: this node has the controller role, but " +
			"its node.id 4 is not among the voters: add 4@HOST:PORT on all nodes"},
		{"a broker that votes", "process.roles=broker listeners=PLAINTEXT://:9092", "does not have the controller role: give " +
			"it another node.id"},
		{"one id twice", "controller.quorum.voters=1@a:9093,1@b:9093", "node 1 is listed twice"},
		{"a voter without an id", "controller.quorum.voters=a:9093", `"a:9093" is not ID@HOST:PORT`},
		{"a voter without a port", "controller.quorum.voters=1@a:9093,2@b", `"2@b" is not ID@HOST:PORT`},
		{"a voter at its port for clients", "controller.quorum.voters=1@a:9092,2@b:9093", "node 1 is listed at a:9092, which is its " +
			"client port: use the port of its controller listener"},
		{"a voter everywhere", "controller.quorum.voters=1@a:9093,2@0.0.0.0:9093", "other nodes cannot " +
			"connect to"},
		{"servers with ids", "controller.quorum.voters= controller.quorum.bootstrap.servers=1@a:9093",
			`"1@a:9093" is not HOST:PORT`},
		{"a controller without others", "process.roles=controller listeners=CONTROLLER://:9093 controller.quorum.voters=",
			"a controller must know the other controllers: set controller.quorum.voters=1@HOST:PORT"},
		{"no controller listener", "listeners=PLAINTEXT://:9092", "CONTROLLER is not in listeners: add " +
			"CONTROLLER://HOST:PORT, so that"},
		{"one of two controller listeners", "controller.listener.names=CONTROLLER,B", "B is not in listeners"},
		{"no name of a controller listener", "controller.listener.names= listeners=PLAINTEXT://:9092",
			"other nodes could not reach this controller: set it to CONTROLLER"},
		{"a broker with a controller listener", "process.roles=broker node.id=4", "CONTROLLER://:9093 is a controller " +
			"listener, but this node does not have the controller role: remove it"},
		{"a controller with a listener for clients", "process.roles=controller", "does not serve clients: remove PLAINTEXT"},
		{"a controller listener with TLS and no key", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
			"CONTROLLER is a SSL listener but has no key"},
		{"a controller listener without a protocol", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT",
			"add CONTROLLER:PLAINTEXT"},
		{"one address for two listeners", "listeners=PLAINTEXT://:9092,CONTROLLER://:9092", "its own port"},
		{"brokers that talk over the controllers' listener", "inter.broker.listener.name=CONTROLLER",
			"set it to one of PLAINTEXT, the same on all nodes"},
		{"brokers without a listener of the usual name", "listeners=A://:9092,CONTROLLER://:9093 " +
			"listener.security.protocol.map=A:PLAINTEXT,CONTROLLER:PLAINTEXT", "set it to one of A"},
		{"a heartbeat as long as a session", "broker.heartbeat.interval.ms=9000", "fenced between two heartbeats"},
	} {
		t.Run(test.name, func(t *testing.T) {
			cfg := set(t, strings.Fields(several+test.words)...)
			if err := cfg.CheckQuorum(); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
			if !strings.Contains(noticesOf(cfg), "! a new node would not start with this configuration: ") {
				t.Errorf("the notices are %s", noticesOf(cfg))
			}
			if apart := cfg.Apart(); !apart.Alone() || apart.CheckQuorum() != nil {
				t.Error("without the others it does not start either")
			}
		})
	}
}

// TestASingleNodeNeedsNoQuorum: whatever settings count on no other node start one.
func TestASingleNodeNeedsNoQuorum(t *testing.T) {
	const stock = "controller.listener.names=C listeners=PLAINTEXT://:9092,C://:9093 "
	for _, test := range []struct {
		name, words string
		alone       bool
		opens       string // address that others are told of its controller
	}{
		{"no settings", "", true, ""},
		{"a broker that names no controller", "process.roles=broker", true, ""},
		{"itself on this machine", stock + "controller.quorum.voters=1@localhost:9093", true, "localhost:9093"},
		{"itself, as other machines see it", stock + "controller.quorum.voters=1@a:9093", true, "a:9093"},
		{"itself without a controller listener", "controller.quorum.voters=1@a:9093", true, ""},
		{"itself at no address", stock + "controller.quorum.voters=1@0.0.0.0:0", true, ""},
		{"itself with TLS", stock + "controller.quorum.voters=1@localhost:9093 " +
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:SSL", true, ""},
		{"a server that is this machine", stock + "controller.quorum.bootstrap.servers=127.0.0.1:9093", true, ""},
		{"a server that any address is", stock + "controller.quorum.bootstrap.servers=0.0.0.0:9093", true, ""},
		{"a server that clients know as this one", stock + "controller.quorum.bootstrap.servers=A:9093 " +
			"advertised.listeners=PLAINTEXT://a:9092", true, ""},
		{"a server at the advertised address", stock + "controller.quorum.bootstrap.servers=a:19093 " +
			"advertised.listeners=C://a:19093", true, "a:19093"},
		{"another node on this machine", stock + "controller.quorum.bootstrap.servers=localhost:9094", false, ""},
		{"a server that may be another node", stock + "controller.quorum.bootstrap.servers=a:9093", false, ""},
		{"a controller for brokers elsewhere", "process.roles=controller controller.quorum.voters=1@a:9093 " +
			"controller.listener.names=C listeners=C://:9093", false, "a:9093"},
	} {
		cfg := set(t, strings.Fields(test.words)...)
		listener, needed := cfg.ControllerListener()
		opens := ""
		if listener != nil && listener.Advertised != nil {
			opens = listener.Advertised.String()
		}
		if cfg.Alone() != test.alone || opens != test.opens || needed == test.alone {
			t.Errorf("%s: alone %v, opens %q, needs it %v", test.name, cfg.Alone(), opens, needed)
		}
	}
}

func TestASingleVoterOnLoopbackListensOnlyThere(t *testing.T) {
	for listeners, want := range map[string]string{
		"C://:9093":          "localhost:9093",
		"C://0.0.0.0:9093":   "localhost:9093",
		"C://127.0.0.1:9093": "127.0.0.1:9093",
		"C://a:9093":         "", // no node that connects to localhost would reach it
		"C://localhost:9092": "", // the port of the clients
	} {
		cfg := set(t, "controller.quorum.voters=1@localhost:9093", "controller.listener.names=C",
			"listeners=PLAINTEXT://localhost:9092,"+listeners)
		got := ""
		if listener, _ := cfg.ControllerListener(); listener != nil {
			got = listener.Address
		}
		if said := noticesOf(cfg); got != want || strings.Contains(said, "!") {
			t.Errorf("%s: listens on %q, want %q; notices: %s", listeners, got, want, said)
		}
	}
}
