package broker

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reassign"
	"github.com/firnlog/firn/internal/kafka"
)

// drained is the result of `broker drain`, or its plan with --dry-run.
type drained struct {
	Brokers []kafka.BrokerID `json:"brokers"`
	Status  string           `json:"status"` // planned, drained, incomplete, or open (after --undo)
	// Rounds are the planned or executed reassignments. Topics created just before the drain need another round.
	Rounds []*reassign.Report `json:"rounds"`
}

// drain holds the flags and arguments of `firn broker drain`.
type drain struct {
	*reassign.Flags
	ids          []kafka.BrokerID
	dryRun, undo bool
}

func drainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain ID…",
		Short: "Reassign all replicas of brokers to the other brokers",
		Long: "Reassign all replicas of brokers to the other brokers, with a throttle, and wait for completion. A\n" +
			"broker may be down if its partitions have replicas elsewhere. It gets no new replicas until it is\n" +
			"unregistered or you use --undo.\n\n" +
			"If you interrupt the command, reassignments in progress continue. Run it again for the rest.",
		Example: "  firn broker drain 4 --dry-run\n  firn broker drain 4 --throttle 100MiB",
		Args:    cli.Takes(cobra.MinimumNArgs(1)),
	}
	d := &drain{Flags: reassign.AddFlags(cmd)}
	cmd.Flags().BoolVar(&d.dryRun, "dry-run", false, "show the plan without changing anything")
	cmd.Flags().BoolVar(&d.undo, "undo", false, "allow new replicas on the brokers again; nothing is reassigned")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (result *drained, err error) {
		if d.ids, err = parseIDs(cmd, args); err != nil {
			return nil, err
		}
		if d.dryRun && d.undo {
			return nil, cli.UsageError(cmd, errors.New("--undo reassigns nothing: omit --dry-run"))
		}
		client, err := d.Connect(cmd)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		if !d.dryRun {
			if err := client.RequireFirn(); err != nil {
				return nil, err
			}
		}
		if d.undo {
			return d.open(client)
		}
		return d.run(client)
	})
}

func (d *drain) open(client *reassign.Client) (*drained, error) {
	survey, err := client.Survey()
	if err == nil {
		// Uncordon before validating the ids: a broker unregistered with Kafka's tool may still be cordoned.
		err = client.Uncordon(d.ids)
	}
	if err != nil {
		return nil, err
	}
	for _, id := range d.ids {
		if survey.Broker(id) == nil && !slices.Contains(survey.Cordoned, id) {
			return nil, reassign.NoBroker(id)
		}
	}
	return &drained{Brokers: d.ids, Status: "open", Rounds: []*reassign.Report{}}, nil
}

// maxRounds limits the rounds of reassignments in a drain, in case partitions keep being assigned to the broker
// manually.
const maxRounds = 5

func (d *drain) run(client *reassign.Client) (*drained, error) {
	work, err := client.Prepare(d.first)
	if err != nil {
		return nil, err
	}
	if d.dryRun {
		return &drained{Brokers: d.ids, Status: "planned", Rounds: []*reassign.Report{work.Report(d.Rate())}}, nil
	}
	if err := client.Cordon(d.ids); err != nil {
		return nil, err
	}
	result := &drained{Brokers: d.ids, Status: "incomplete", Rounds: []*reassign.Report{}}
	for range maxRounds {
		report, err := client.Execute(work, d.Flags, d.plan)
		if report != nil {
			result.Rounds = append(result.Rounds, report)
		}
		if err == nil {
			work, err = client.Prepare(d.plan)
		}
		if err != nil {
			return result, err
		}
		if work.Empty() {
			result.Status = "drained"
			return result, nil
		}
	}
	return result, errors.New("new replicas keep appearing on the brokers: partitions are being assigned to them manually")
}

// first validates the ids of the brokers to drain, and plans the first round of reassignments. An unregistered broker
// is accepted if it still has replicas.
func (d *drain) first(s *reassign.Survey) (*reassign.Work, error) {
	held := s.Held()
	for _, id := range d.ids {
		if s.Broker(id) == nil && held[id] == 0 {
			return nil, reassign.NoBroker(id)
		}
	}
	if !slices.ContainsFunc(s.Registered, func(b reassign.Broker) bool { return d.role(b) == balance.Open }) {
		return nil, errors.New("no other broker can take the replicas: add a broker first, or start one that is down")
	}
	return d.plan(s)
}

func (d *drain) plan(s *reassign.Survey) (*reassign.Work, error) {
	if s.Hidden != nil {
		return nil, s.Hidden
	}
	goal := balance.Goal{Tolerance: balance.DefaultTolerance}
	return reassign.Plan(s, reassign.Spec{Goal: goal, Partial: d.Partial, Roles: d.role})
}

func (d *drain) role(b reassign.Broker) balance.Role {
	switch {
	case slices.Contains(d.ids, b.ID):
		return balance.Leaving
	case b.Away || b.Cordoned:
		return balance.Closed
	}
	return balance.Open
}

func (d *drained) WriteText(w io.Writer) (err error) {
	for _, round := range d.Rounds {
		err = errors.Join(err, round.WriteText(w))
	}
	for _, id := range d.Brokers {
		switch d.Status {
		case "open":
			_, err = fmt.Fprintf(w, "Broker %d accepts replicas again: run `firn reassign execute` to rebalance\n", id)
		case "drained":
			_, err = fmt.Fprintf(w, "Broker %d is empty. To remove it, stop it and run `firn broker unregister %[1]d`\n", id)
		}
	}
	return err
}
