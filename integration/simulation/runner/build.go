package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/firnlog/firn/integration/overlay"
)

// buildFlags returns the flags with which the simulation and the scenarios are built. The options that it returns lack
// the overlay if that does not fit.
func buildFlags(o options, warnings io.Writer) (options, []string, error) {
	tags := "integration,simulation"
	if o.breakage != "" || o.breakages != "" {
		tags += ",breakages"
	}
	flags := []string{"-tags", tags}
	if !o.overlay {
		return o, flags, nil
	}
	index, err := writeOverlay(o)
	if errors.Is(err, overlay.ErrUnfit) && os.Getenv("FIRN_CI") == "" { // CI must not skip its replays
		fmt.Fprintln(warnings, err)
		o.overlay = false
		return o, flags, nil
	}
	return o, append(flags, "-overlay", index), err
}

// build builds the test binary. It returns the options with its path, and without the overlay if that does not fit.
func build(o options, out io.Writer) (options, error) {
	o, flags, err := buildFlags(o, out)
	if err != nil {
		return o, err
	}
	o.binary = filepath.Join(o.directory, "test")
	arguments := append([]string{"test", "-c", "-vet=off", "-o", o.binary}, flags...)
	if o.cover {
		arguments = append(arguments, "-cover", "-coverpkg", "./"+strings.Join(coveredPackages(), ",./"))
	}
	command := exec.Command(o.goCommand, append(arguments, "./integration/simulation")...)
	command.Env, command.Stdout, command.Stderr = append(os.Environ(), "CGO_ENABLED=0"), out, out
	if err := command.Run(); err != nil {
		return o, fmt.Errorf("build the simulation: %w", err)
	}
	return o, nil
}

func writeOverlay(o options) (string, error) {
	var toolchain overlay.Toolchain
	document, err := exec.Command(o.goCommand, "env", "-json", "GOVERSION", "GOROOT", "GOMODCACHE").Output()
	if err == nil {
		err = json.Unmarshal(document, &toolchain)
	}
	if err != nil {
		return "", fmt.Errorf("run go env: %w", err)
	}
	return overlay.Write(toolchain, filepath.Join(o.directory, "overlay"))
}
