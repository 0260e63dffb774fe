package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/firnlog/firn/internal/textfile"
)

// maxPasswordBytes limits the length of a password, to detect when the wrong file was given.
const maxPasswordBytes = 4096

// ReadPassword reads a password from a file, or for "-" from standard input. On a terminal it prompts twice, without
// echo. Trailing line breaks are removed.
func ReadPassword(cmd *cobra.Command, name string) (string, error) {
	in := cmd.InOrStdin()
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
		defer file.Close()
		in = file
	}
	if file, ok := in.(*os.File); ok && IsTerminal(file) {
		typed, err := askPassword(file, cmd.ErrOrStderr())
		if err != nil {
			return "", err
		}
		in = strings.NewReader(typed)
	}
	data, err := io.ReadAll(io.LimitReader(textfile.NewReader(in), maxPasswordBytes+1))
	switch password := strings.TrimRight(string(data), "\r\n"); {
	case err != nil:
		return "", fmt.Errorf("read the password: %w", err)
	case password == "":
		return "", errors.New("the password is empty: type it, pipe it in, or use --password-file FILE")
	case len(data) > maxPasswordBytes || strings.ContainsAny(password, "\r\n\x00") || !utf8.ValidString(password):
		return "", fmt.Errorf("a password must be one line of UTF-8, at most %d bytes long", maxPasswordBytes)
	default:
		return password, nil
	}
}

// askPassword prompts for a password twice, without echo. It uses raw mode, in which Ctrl-C arrives as input instead of
// a signal, so that the terminal's state is still restored.
func askPassword(keys *os.File, screen io.Writer) (password string, err error) {
	before, err := term.MakeRaw(int(keys.Fd()))
	if err != nil {
		return "", fmt.Errorf("prompt for the password: %w", err)
	}
	defer func() { err = errors.Join(err, term.Restore(int(keys.Fd()), before)) }()
	terminal := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{keys, screen}, "")
	var typed [2]string
	for i, prompt := range []string{"Password: ", "Again: "} {
		if typed[i], err = terminal.ReadPassword(prompt); errors.Is(err, io.EOF) {
			fmt.Fprint(screen, "\r\n")
			return "", errors.New("interrupted")
		} else if err != nil {
			return "", fmt.Errorf("prompt for the password: %w", err)
		}
	}
	if typed[0] != typed[1] {
		return "", errors.New("the passwords do not match")
	}
	return typed[0], nil
}
