package security

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/keystore"
)

// maxStoreBytes limits how much of a certificate or key store file is read. A key with its certificate chain is far
// smaller.
const maxStoreBytes = 4 << 20

// Command is `firn security`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "security", Short: "Inspect certificates"},
		principalCommand())
}

// identity is the principal and subject of a certificate.
type identity struct {
	Principal string `json:"principal"`
	Subject   string `json:"subject"`
	NotAfter  string `json:"not_after"` // RFC 3339
}

func (i *identity) WriteText(w io.Writer) error {
	_, err := fmt.Fprintln(w, i.Principal)
	return err
}

func principalCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "principal FILE",
		Short: "Print the principal of a certificate, for ACLs and super.users",
		Long: "Print the principal that a client with this certificate has on an SSL listener. FILE is PEM, DER,\n" +
			"PKCS12 or JKS. openssl prints subjects in a different format, which does not match ACLs.",
		Example: "  firn security principal alice.pem --rules 'RULE:^CN=([^,]+).*$/$1/L,DEFAULT'",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	text := cmd.Flags().String("rules", "DEFAULT", "the listener's ssl.principal.mapping.rules")
	passwordFile := cmd.Flags().String("password-file", "", "`FILE` with the password of a key store; - is standard input")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*identity, error) {
		rules, err := keystore.ParseRules(*text)
		if err != nil {
			return nil, cli.UsageError(cmd, fmt.Errorf("--rules: %w", err))
		}
		password := ""
		if *passwordFile != "" {
			if password, err = cli.ReadPassword(cmd, *passwordFile); err != nil {
				return nil, err
			}
		}
		return identify(args[0], password, rules)
	})
}

func identify(name, password string, rules keystore.Rules) (*identity, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxStoreBytes))
	if err != nil {
		return nil, err
	}
	chain, err := keystore.Certificates(data, password)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; pass a key store's password with --password-file", name, err)
	}
	if len(chain) == 0 {
		return nil, fmt.Errorf("%s contains no certificate", name)
	}
	subject := keystore.Subject(chain[0])
	user, err := rules.Apply(subject)
	if err != nil {
		return nil, fmt.Errorf("a broker would reject this certificate: %w", err)
	}
	return &identity{Principal: "User:" + user, Subject: subject, NotAfter: chain[0].NotAfter.Format(time.RFC3339)}, nil
}
