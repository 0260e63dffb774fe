package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

type foreignName struct{ name string }

func (f *foreignName) WriteText(w io.Writer) error {
	fmt.Fprintf(w, "group %s\n", strings.TrimSuffix(f.name, "\n"))
	return Table(w, []string{"GROUP", "N"}, [][]string{{f.name, "1"}, {"größe\t\xff\u009b\u202e", "2"}})
}

func TestResultsAndErrorsEscapeForeignText(t *testing.T) {
	const name = "a\x1b[2J\n"
	cmd := PrintResult(&cobra.Command{}, func(*cobra.Command, []string) (*foreignName, error) { return &foreignName{name}, nil })
	var out strings.Builder
	cmd.SetOut(&out)
	cmd.SetArgs([]string{})
	if err := cmd.Execute(); err != nil {
		t.Fatal(err)
	}
	const want = `group a\x1b[2J
GROUP                    N
a\x1b[2J\n               1
größe\t\xff\u009b\u202e  2
`
	if out.String() != want {
		t.Errorf("printed %q, want %q", &out, want)
	}
	if got := ErrorLine(t.Context(), errors.New("no group "+name)); got != `no group a\x1b[2J` {
		t.Errorf("the error is %q", got)
	}
}
