package schemas

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
)

// Command is `firn schema`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use: "schema", Short: "Manage the schemas in a schema registry",
		Long: "Manage Avro, Protobuf and JSON schemas in the cluster's own registry, or in any registry with\n" +
			"Confluent's REST API. The client properties schema.registry.url, basic.auth.user.info,\n" +
			"bearer.auth.token and schema.registry.ssl.* apply.",
	}, listCommand(), getCommand(), addCommand(), checkCommand(), deleteCommand())
}

// The error codes of the REST API for which the commands have advice.
const (
	codeNoSubject          = 40401
	codeNoVersion          = 40402
	codeSubjectSoftDeleted = 40404
	codeSubjectNotDeleted  = 40405
	codeVersionSoftDeleted = 40406
	codeVersionNotDeleted  = 40407
)

// advise rewrites common error responses of the registry to tell the user what to do. It returns other errors
// unchanged.
func advise(err error) error {
	response, responded := errors.AsType[*schema.ResponseError](err)
	if !responded {
		return err
	}
	var advice string
	switch response.Code {
	case codeNoSubject:
		advice = "`firn schema list` shows the subjects"
	case codeNoVersion:
		advice = "`firn schema list SUBJECT` shows the versions"
	case codeSubjectSoftDeleted, codeVersionSoftDeleted:
		return errors.New("it is already soft-deleted: add --permanent to remove it, if no record uses it")
	case codeSubjectNotDeleted, codeVersionNotDeleted:
		return errors.New("it is not soft-deleted: delete it without --permanent first")
	default:
		return err
	}
	return fmt.Errorf("%s; %s", strings.TrimSuffix(err.Error(), "."), advice)
}
