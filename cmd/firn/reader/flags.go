package reader

import (
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// StoreOfBroker is the value of --from-bucket when no URL is given. It selects the object store that the broker reports
// for the topic.
const StoreOfBroker = "the broker's"

// SourceFlags choose where a Source reads, and which offsets. A command adds only those that it needs.
type SourceFlags struct {
	Brokers  *cli.BrokerFlag
	Server   *cli.HTTPFlag
	Registry *cli.RegistryFlag

	Store                 string // a URL, StoreOfBroker, or empty
	NoBroker, FromBrokers bool
	Cluster               string
	Lease                 time.Duration

	Offset     string
	Offsets    records.OffsetRange // the command parses it from Offset
	Partitions []int32

	cmd *cobra.Command
}

// SourceFlagsOf is for a command that defines its flags itself, and copies their values into the result.
func SourceFlagsOf(cmd *cobra.Command, brokers *cli.BrokerFlag, server *cli.HTTPFlag) *SourceFlags {
	return &SourceFlags{cmd: cmd, Brokers: brokers, Server: server}
}

// NewSourceFlags adds the flags that locate the cluster.
func NewSourceFlags(cmd *cobra.Command) *SourceFlags {
	f := SourceFlagsOf(cmd, cli.AddBrokerFlag(cmd), cli.AddHTTPFlag(cmd))
	// Show no default in the help, because the address is discovered through the brokers.
	cmd.Flags().Lookup("http").DefValue = ""
	return f
}

// AddStoreFlags adds the flags that choose between the bucket and the brokers, and --registry.
func (f *SourceFlags) AddStoreFlags() {
	f.Registry = cli.AddRegistryFlag(f.cmd)
	set := f.cmd.Flags()
	set.StringVar(&f.Store, "from-bucket", "",
		"read remote segments from the object store at this `URL` (without a URL: the broker's), and fail if it cannot "+
			"be opened")
	set.Lookup("from-bucket").NoOptDefVal = StoreOfBroker
	set.BoolVar(&f.FromBrokers, "from-brokers", false, "read everything through the Kafka protocol")
	set.BoolVar(&f.NoBroker, "no-broker", false,
		"from-bucket: do not contact a broker; read only uploaded records, and exit with 3 if the backup has more")
	set.StringVar(&f.Cluster, "cluster", "",
		"no-broker: cluster `ID`, as in the bucket's keys (default the only cluster that no restore has taken over)")
	// Because the value of --from-bucket is optional, pflag treats the URL in `--from-bucket URL` as an argument.
	check := f.cmd.Args
	f.cmd.Args = func(cmd *cobra.Command, args []string) error {
		if url, last := slices.IndexFunc(args, cli.IsURL), len(args)-1; f.Store == StoreOfBroker && url >= 0 && last > 0 {
			args[url], args[last] = args[last], args[url] // the command gets all arguments, and ignores the last
			f.Store, args = args[last], args[:last]
		}
		return check(cmd, args)
	}
}

// AddLeaseFlag adds --lease.
func (f *SourceFlags) AddLeaseFlag() {
	f.cmd.Flags().DurationVar(&f.Lease, "lease", DefaultPinLease,
		"how long the objects to read stay pinned without progress; finishing releases them")
}

// Check rejects invalid or conflicting flags.
func (f *SourceFlags) Check() error {
	switch {
	case f.cmd.Flags().Changed("from-bucket") && f.Store == "":
		return errors.New("--from-bucket is empty: specify the URL of the object store, or the flag without a value")
	case f.cmd.Flags().Changed("registry") && f.Registry.URL == "":
		return errors.New("--registry is empty: specify the URL of the schema registry")
	case f.FromBrokers && f.Store != "":
		return errors.New("--from-brokers and --from-bucket are mutually exclusive")
	case f.Cluster != "" && !f.NoBroker:
		return errors.New("--cluster requires --no-broker: a broker knows its cluster id")
	case f.NoBroker && (f.Store == "" || f.Store == StoreOfBroker):
		return errors.New("--no-broker requires the object store: --from-bucket URL")
	case f.NoBroker && slices.ContainsFunc([]string{"brokers", "http", "lease"}, f.cmd.Flags().Changed):
		return errors.New("--no-broker cannot be combined with --brokers, --http or --lease")
	case f.cmd.Flags().Changed("lease") && f.Lease <= 0:
		return errors.New("--lease must be positive")
	}
	return nil
}
