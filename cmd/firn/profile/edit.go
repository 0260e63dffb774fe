package profile

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

// edits are the flags that set a profile's properties.
type edits struct {
	brokers, set                       []string
	file, http, registry, passwordFile string
}

func addEdits(cmd *cobra.Command) *edits {
	e, flags := &edits{}, cmd.Flags()
	flags.StringSliceVarP(&e.brokers, "brokers", "b", nil, "set bootstrap.servers to HOST:PORT,…")
	flags.StringVar(&e.http, "http", "", "set http.url, the `ADDRESS` of firn's HTTP listener")
	flags.StringVar(&e.registry, "registry", "", "set schema.registry.url to `URL`")
	flags.StringVar(&e.file, "command-config", "", "copy the Kafka client properties of `FILE`")
	flags.StringArrayVarP(&e.set, "config", "c", nil, "set a client property, as `KEY=VALUE` (repeatable)")
	flags.StringVar(&e.passwordFile, "password-file", "", "read sasl.password from `FILE`; - asks for it, or reads stdin")
	return e
}

func createCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a profile",
		Example: "  firn profile create staging -b staging-1:9092\n" +
			"  firn profile create prod -b prod-1:9093,prod-2:9093 --command-config admin.properties",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	edits := addEdits(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*change, error) {
		name := args[0]
		if _, err := profilesOf(cmd).Find(name); err == nil {
			return nil, fmt.Errorf("profile %s already exists: `firn profile alter` changes it", name)
		}
		if err := edits.save(cmd, name, clientconfig.Written{}); err != nil {
			return nil, err
		}
		text := fmt.Sprintf("Created profile %[1]s. Select it with --profile %[1]s, or `firn profile use %[1]s`.", name)
		return &change{Profile: name, text: text}, nil
	})
}

func alterCommand() *cobra.Command {
	cmd := ofOne("alter", "Change a profile")
	cmd.Long = "Change a profile. The command rewrites its file, without any comments."
	cmd.Example = "  firn profile alter prod --password-file -"
	edits := addEdits(cmd)
	deleted := cmd.Flags().StringArray("delete", nil, "delete the client property `KEY` (repeatable)")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*change, error) {
		name := args[0]
		written, _, err := profilesOf(cmd).Read(name)
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		for _, key := range *deleted {
			if _, found := written[key]; !found {
				key, _, _ = strings.Cut(key, "=")
				return nil, cli.UsageError(cmd, fmt.Errorf("--delete %s: give only a KEY from `firn profile describe %s`",
					key, name))
			}
			delete(written, key)
		}
		if err := edits.save(cmd, name, written); err != nil {
			return nil, err
		}
		return &change{Profile: name, text: "Saved profile " + name + "."}, nil
	})
}

// save applies the flags to written, and stores the result.
func (e *edits) save(cmd *cobra.Command, name string, written clientconfig.Written) error {
	given, err := e.properties(cmd)
	if err != nil {
		return cli.UsageError(cmd, err)
	}
	for key, value := range given {
		if !isProperty(key) { // a file for Kafka's clients also has settings such as acks
			continue
		}
		if written[key], err = withAbsolutePath(key, value); err != nil {
			return err
		}
	}
	if err := profilesOf(cmd).Write(name, written); err != nil {
		return fmt.Errorf("the profile was not saved: %w", err)
	}
	return nil
}

// properties returns what the flags set. Its errors quote no value, which may be a secret.
func (e *edits) properties(cmd *cobra.Command) (clientconfig.Written, error) {
	given, err := clientconfig.ReadWritten(e.file, nil)
	if err != nil {
		return nil, fmt.Errorf("--command-config: %w", err)
	}
	for i, assignment := range e.set {
		key, value, found := strings.Cut(assignment, "=")
		if !found || !isProperty(key) {
			return nil, fmt.Errorf("-c number %d is not KEY=VALUE with a client property, such as security.protocol=SSL", i+1)
		}
		given.Set(key, value)
	}
	for key, value := range map[string]string{
		"bootstrap.servers": strings.Join(e.brokers, ","), "http.url": e.http, "schema.registry.url": e.registry,
	} {
		if value != "" {
			given.Set(key, value)
		}
	}
	if e.passwordFile != "" {
		password, err := cli.ReadPassword(cmd, e.passwordFile)
		if err != nil {
			return nil, err
		}
		if password != strings.TrimSpace(password) {
			return nil, errors.New("client properties cannot hold a password that starts or ends with a space")
		}
		given.Set("sasl.password", password)
	}
	return given, nil
}

func isProperty(key string) bool {
	return clientconfig.Relevant(key) && regexp.MustCompile(`^\w+(\.[\w-]+)+$`).MatchString(key)
}

// withAbsolutePath returns a property's value with an absolute path, so that the profile works in any directory.
func withAbsolutePath(key, value string) (string, error) {
	path, isURL := strings.CutPrefix(value, "file:")
	isPath := strings.HasSuffix(key, ".location") || strings.HasSuffix(key, ".file") ||
		isURL && strings.HasSuffix(key, ".url")
	// "probe" is librdkafka's word for the system's CAs, and ${…} refers to a config provider.
	if !isPath || path == "" || path == "probe" || strings.HasPrefix(path, "${") || filepath.IsAbs(path) {
		return value, nil
	}
	absolute, err := filepath.Abs(path)
	return strings.TrimSuffix(value, path) + absolute, err
}
