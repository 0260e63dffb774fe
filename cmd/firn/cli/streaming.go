package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/query/records"
)

// FinishStreaming adds --format validation and completion to a command that streams records. It accepts the standard
// formats, those in more, and kgo layouts, which contain a percent sign.
func FinishStreaming(cmd *cobra.Command, format *string, more ...string) *cobra.Command {
	known := slices.Concat([]string{FormatText, FormatJSON, records.FormatJSONLines}, more, []string{FormatHelp})
	checkArgs := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if strings.Contains(*format, "%") {
			return checkArgs(cmd, args)
		}
		if err := CheckFormat(cmd, *format, known...); err != nil {
			return fmt.Errorf("%w; a layout contains percent signs, such as '%%k %%v\\n'", err)
		}
		if *format == FormatHelp {
			return nil
		}
		return checkArgs(cmd, args)
	}
	CompleteFormat(cmd, known...)
	return cmd
}
