package export

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/export"
)

// addOptionFlags adds a flag for each table option in tableoption.All.
func (f *flags) addOptionFlags() {
	for _, option := range tableoption.All() {
		if option.List {
			f.cmd.Flags().StringSlice(option.Name, nil, option.Help)
			continue
		}
		flag := f.cmd.Flags().VarPF(&optionFlag{Option: option, layout: &f.layout}, option.Name, "", option.Help)
		switch {
		case option.IsBoolean():
			flag.NoOptDefVal, flag.DefValue = "true", option.Initial
			flag.Usage += "; the table remembers it"
		case option.Initial != "":
			flag.Usage += " (default as in the last run, initially " + option.Initial + ")"
		}
		if len(option.Choices) > 0 {
			cli.CompleteFlag(f.cmd, option.Name, option.Choices...)
		}
	}
	cli.CompleteFlag(f.cmd, tableoption.PartitionBy, export.ByNothing, export.ByDay)
}

// setLists copies the list-valued table options from their flags to f.layout.
func (f *flags) setLists() error {
	for _, option := range tableoption.All() {
		if !option.List || !f.changed(option.Name) {
			continue
		}
		list := f.cmd.Flags().Lookup(option.Name).Value.String() // pflag formats a list as [a,b,c]
		if err := f.layout.Set(option.Name, list[1:len(list)-1]); err != nil {
			return fmt.Errorf("--%s: %w", option.Name, err)
		}
	}
	return nil
}

// optionFlag is a pflag.Value that validates a table option and stores it in an export.Layout.
type optionFlag struct {
	tableoption.Option
	layout *export.Layout
	text   string
}

// Set implements pflag.Value.
func (o *optionFlag) Set(text string) error {
	if value, err := strconv.ParseBool(text); err == nil && o.IsBoolean() {
		text = strconv.FormatBool(value)
	}
	text, err := settings.PlainNumber(o.Setting(), text)
	if err != nil {
		return err
	}
	if err := o.Validate(text); err != nil {
		return err
	}
	o.text = text
	return o.layout.Set(o.Name, text)
}

// String implements pflag.Value.
func (o *optionFlag) String() string { return o.text }

// Type implements pflag.Value.
func (o *optionFlag) Type() string {
	switch {
	case o.IsBoolean():
		return "bool"
	case o.Name == tableoption.PartitionBy:
		return "none|day|FIELDS"
	}
	return cmp.Or(strings.Join(o.Choices, "|"), "string")
}
