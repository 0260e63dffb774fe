// Console bundles admin/console/source into admin/console/assets. `go generate ./admin/console` runs it; with -watch
// it goes on, and renews the files when a source changes. It is a module of its own, so that esbuild is no dependency
// of firn.
package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// folder is the console's, from that of this module.
const folder = "../../../admin/console"

// libraries are the files in source/vendor for what the sources import.
var libraries = map[string]string{
	"preact":                   "preact-*/preact.mjs",
	"preact/hooks":             "preact-*/hooks.mjs",
	"preact/jsx-runtime":       "preact-*/jsxRuntime.mjs",
	"@preact/signals":          "signals-*/signals.mjs",
	"@preact/signals-core":     "signals-core-*/signals-core.mjs",
	"uplot":                    "uplot-*/uPlot.esm.js",
	"uplot/dist/uPlot.min.css": "uplot-*/uPlot.min.css",
}

func main() {
	watch := flag.Bool("watch", false, "renew the files whenever a source changes, until interrupted")
	flag.Parse()
	if err := run(*watch); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(watch bool) error {
	options, err := buildOptions()
	if err != nil {
		return err
	}
	if !watch {
		return save(api.Build(options))
	}
	options.LogLevel = api.LogLevelInfo
	options.Plugins = []api.Plugin{{Name: "save", Setup: func(build api.PluginBuild) {
		build.OnEnd(func(result *api.BuildResult) (api.OnEndResult, error) {
			if len(result.Errors) > 0 { // esbuild has told them
				return api.OnEndResult{}, nil
			}
			return api.OnEndResult{}, save(*result)
		})
	}}}
	builds, rejected := api.Context(options)
	if rejected != nil {
		return rejected
	}
	if err := builds.Watch(api.WatchOptions{}); err != nil {
		return err
	}
	select {}
}

func buildOptions() (api.BuildOptions, error) {
	root, err := filepath.Abs(folder)
	if err != nil {
		return api.BuildOptions{}, err
	}
	aliases := map[string]string{}
	for name, pattern := range libraries {
		found, _ := filepath.Glob(filepath.Join(root, "source/vendor", pattern))
		if len(found) != 1 {
			return api.BuildOptions{}, fmt.Errorf("%d files fit source/vendor/%s: run renew.sh there", len(found), pattern)
		}
		aliases[name] = found[0]
	}
	notice, err := licences(root)
	return api.BuildOptions{
		AbsWorkingDir: root, EntryPoints: []string{"source/app.tsx", "source/index.html"}, Outdir: "assets",
		Loader: map[string]api.Loader{".html": api.LoaderCopy}, Alias: aliases,
		Bundle: true, Format: api.FormatESModule, Target: api.ES2022, Charset: api.CharsetUTF8,
		JSX: api.JSXAutomatic, JSXImportSource: "preact",
		TsconfigRaw:      "{}", // the one in source leads to the types of the libraries
		MinifyWhitespace: true, MinifyIdentifiers: true, MinifySyntax: true,
		LegalComments: api.LegalCommentsNone, Footer: map[string]string{"js": notice},
	}, err
}

// licences is a comment with the licence of each library, which must go wherever its code goes.
func licences(root string) (string, error) {
	names, _ := filepath.Glob(filepath.Join(root, "source/vendor/*/LICENSE"))
	var notice strings.Builder
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&notice, "\n%s\n\n%s", filepath.Base(filepath.Dir(name)), bytes.ReplaceAll(text, []byte("\r"), nil))
	}
	return "/*!" + notice.String() + "*/", nil
}

// problems are the errors and warnings of a build.
func problems(result api.BuildResult) error {
	messages := api.FormatMessages(append(result.Errors, result.Warnings...), api.FormatMessagesOptions{})
	if len(messages) > 0 {
		return errors.New(strings.Join(messages, ""))
	}
	return nil
}

// save writes each file, and its gzip beside it.
func save(result api.BuildResult) error {
	err := problems(result)
	if err != nil {
		return err
	}
	for _, file := range result.OutputFiles {
		var packed bytes.Buffer
		packer, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is one
		_, _ = packer.Write(file.Contents)                              // into memory
		err = errors.Join(err, packer.Close(),
			os.WriteFile(file.Path, file.Contents, 0o644), os.WriteFile(file.Path+".gz", packed.Bytes(), 0o644))
	}
	return err
}
