package schemas

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
)

// parallelRequests limits the concurrent requests of `schema list`. It is enough to hide the latency of a remote
// registry without flooding it.
const parallelRequests = 8

type version struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      int32  `json:"id"`
	GUID    string `json:"guid,omitempty"`
	Type    string `json:"type"`
}

func versionOf(s schema.Stored) version {
	return version{Subject: s.Subject, Version: s.Version, ID: s.ID, GUID: s.GUID, Type: cmp.Or(s.Type, format.Avro)}
}

type listed struct {
	version
	Deleted bool `json:"deleted"`
}

type listing struct {
	Schemas []listed `json:"schemas"`
}

func (l *listing) WriteText(w io.Writer) error {
	var rows [][]string
	for _, one := range l.Schemas {
		status := "active"
		if one.Deleted {
			status = "deleted"
		}
		rows = append(rows, []string{one.Subject, strconv.Itoa(one.Version), strconv.Itoa(int(one.ID)), one.Type, status})
	}
	return cli.Table(w, []string{"SUBJECT", "VERSION", "ID", "TYPE", "STATUS"}, rows)
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [SUBJECT]", Aliases: []string{"ls"},
		Short: "List the subjects with their latest versions, or all versions of one subject",
		Args:  cli.Takes(cobra.MaximumNArgs(1)),
	}
	deleted := cmd.Flags().Bool("deleted", false, "include soft-deleted subjects or versions")
	prefix := cmd.Flags().String("prefix", "", "list only the subjects that start with this")
	registry := cli.AddRegistryFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*listing, error) {
		if len(args) == 1 && (*prefix != "" || args[0] == "") {
			return nil, cli.UsageError(cmd, errors.New("SUBJECT must not be empty, or combined with --prefix"))
		}
		client, err := registry.Open(cmd.Context(), nil)
		if err != nil {
			return nil, err
		}
		var rows []listed
		if len(args) == 1 {
			rows, err = listNames(cmd.Context(), client, schema.SubjectPath(args[0])+"/versions?", *deleted,
				func(number int) version { return version{Subject: args[0], Version: number} })
		} else {
			rows, err = listSubjects(cmd.Context(), client, *prefix, *deleted)
		}
		if err != nil {
			return nil, advise(err)
		}
		return describe(cmd.Context(), client, rows)
	})
}

func listSubjects(ctx context.Context, client *schema.Client, prefix string, deleted bool) ([]listed, error) {
	path := "/subjects?"
	if prefix != "" {
		path += "subjectPrefix=" + url.QueryEscape(prefix) + "&"
	}
	rows, err := listNames(ctx, client, path, deleted,
		func(subject string) version { return version{Subject: subject, Version: schema.Latest} })
	// Filter here too, because some registries ignore subjectPrefix.
	return slices.DeleteFunc(rows, func(row listed) bool { return !strings.HasPrefix(row.Subject, prefix) }), err
}

// listNames returns a row for each subject or version at a path, which must end in ? or &.
func listNames[Name cmp.Ordered](ctx context.Context, client *schema.Client, path string, deleted bool,
	row func(Name) version,
) ([]listed, error) {
	var active []Name
	err := client.Get(ctx, path+"deleted=false", &active)
	all := slices.Clone(active)
	if deleted && (err == nil || errors.Is(err, schema.ErrNotFound)) {
		err = client.Get(ctx, path+"deleted=true", &all)
	}
	slices.Sort(active)
	slices.Sort(all)
	rows := make([]listed, len(all))
	for i, name := range all {
		_, isActive := slices.BinarySearch(active, name)
		rows[i] = listed{version: row(name), Deleted: !isActive}
	}
	return rows, err
}

// describe fetches the version, id and type of each row from the registry. It drops rows that have been deleted since
// they were listed.
func describe(ctx context.Context, client *schema.Client, rows []listed) (*listing, error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for i := range rows {
		group.Go(func() error {
			stored, err := fetch(ctx, client, rows[i])
			rows[i].version = versionOf(stored)
			if errors.Is(err, schema.ErrNotFound) {
				return nil
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return &listing{Schemas: slices.DeleteFunc(rows, func(row listed) bool { return row.Version == 0 })}, nil
}

func fetch(ctx context.Context, client *schema.Client, row listed) (schema.Stored, error) {
	if row.Deleted && row.Version == schema.Latest {
		versions, err := client.Versions(ctx, row.Subject)
		if err != nil || len(versions) == 0 {
			return schema.Stored{}, err
		}
		row.Version = slices.Max(versions)
	}
	return client.Version(ctx, row.Subject, row.Version)
}
