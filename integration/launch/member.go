package launch

import (
	"context"
	"fmt"
	"strings"
)

// Member is the place of a node in a cluster whose nodes are all brokers and controllers. Most of them have to be
// started before one serves. The zero value stands for a node alone, which gets other ports at each start.
type Member struct {
	id                  int
	address, controller string // HOST:PORT of its two listeners
	more                string // further listeners, each after a comma
	voters              []string
	prefix              []string // the start of a command line that runs a program on its host
}

// Members are the places of a cluster of so many nodes, with the ids 1, 2, ….
func Members(ctx context.Context, count int) ([]Member, error) {
	ports, err := FreePorts(ctx, 2*count)
	if err != nil {
		return nil, err
	}
	members, voters := make([]Member, count), make([]string, count)
	for i := range members {
		members[i] = Member{
			id: i + 1, voters: voters,
			address: fmt.Sprint("127.0.0.1:", ports[2*i]), controller: fmt.Sprint("127.0.0.1:", ports[2*i+1]),
		}
		voters[i] = fmt.Sprintf("%d@%s", members[i].id, members[i].controller)
	}
	return members, nil
}

// AloneWithSSL is the place of a single node that also has a listener called SSL, and the address of that.
func AloneWithSSL(ctx context.Context) (Member, string, error) { return AloneWith(ctx, "SSL") }

// AloneWith is the same for a listener of any name.
func AloneWith(ctx context.Context, listener string) (Member, string, error) {
	two, err := Members(ctx, 2) // the second one only gives its port
	if err != nil {
		return Member{}, "", err
	}
	m, address := two[0], two[1].address
	m.voters, m.more = m.voters[:1], ","+listener+"://"+address
	return m, address, nil
}

// Address returns HOST:PORT of the listener for clients.
func (m Member) Address() string { return m.address }

func (m Member) isAlone() bool { return m.id == 0 }

// settings are the same for firn and Kafka.
func (m Member) settings() []string {
	return []string{
		"process.roles=broker,controller", fmt.Sprint("node.id=", m.id),
		"controller.quorum.voters=" + strings.Join(m.voters, ","), "controller.listener.names=CONTROLLER",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", m.address, m.controller) + m.more,
	}
}
