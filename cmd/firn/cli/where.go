package cli

import (
	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/query/records"
)

// The help texts of the flags for expressions.
const (
	WhereHelp = "select only records for which a CEL `EXPRESSION` is true, such as 'status == \"failed\" && amount > 100'"

	SkipWhereErrorsHelp = "leave out the records that --where cannot evaluate or decode, instead of stopping"
)

// AddKeyEncodingFlag adds --key-encoding, whose value is a records.KeyEncoding.
func AddKeyEncodingFlag(cmd *cobra.Command, value *string) {
	cmd.Flags().StringVar(value, "key-encoding", string(records.KeyText),
		"`ENCODING` of keys: text, hex, base64, or as in Kafka's serializers short, int, long, float or double")
	CompleteFlag(cmd, "key-encoding", records.KeyEncodings()...)
}
