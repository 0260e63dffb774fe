package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/records"
)

// FinishStreaming gives a command that streams records, and so does not print one result, the checks of --format: the
// known formats, which may be more than every command has, or a layout of kgo's, which has a percent sign in it.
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
