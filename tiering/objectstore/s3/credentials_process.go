package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"
)

// processWaitDelay limits the wait for the output of a credential process that has ended, in case its children keep the
// pipe open.
const processWaitDelay = time.Second

// profileProvider reads the AWS profile as MinIO's library does, but runs its credential_process itself: the library
// waits for the process without a deadline.
type profileProvider struct {
	miniocredentials.FileAWSCredentials
}

// RetrieveWithCredContext implements miniocredentials.Provider.
func (p *profileProvider) RetrieveWithCredContext(cc *miniocredentials.CredContext) (miniocredentials.Value, error) {
	args := credentialProcess(cc.Context)
	if len(args) == 0 {
		return p.FileAWSCredentials.RetrieveWithCredContext(cc)
	}
	process := exec.CommandContext(cc.Context, args[0], args[1:]...)
	process.WaitDelay = processWaitDelay
	var found struct {
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	output, err := process.Output()
	if err == nil {
		err = json.Unmarshal(output, &found)
	}
	if err != nil {
		return miniocredentials.Value{}, fmt.Errorf("credential_process %s: %w", args[0], cmp.Or(cc.Context.Err(), err))
	}
	return miniocredentials.Value{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey,
		SessionToken: found.SessionToken, Expiration: found.Expiration}, nil
}

// credentialProcess returns the credential_process command of the AWS profile, split into arguments. It returns nil if
// the profile cannot be loaded, or has static keys or SSO settings, which take precedence.
func credentialProcess(ctx context.Context) []string {
	profile, err := config.LoadSharedConfigProfile(ctx, cmp.Or(os.Getenv("AWS_PROFILE"), "default"),
		func(options *config.LoadSharedConfigOptions) {
			options.ConfigFiles = []string{cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename())}
			options.CredentialsFiles = []string{
				cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename()),
			}
		})
	if err != nil || profile.Credentials.HasKeys() || profile.SSORoleName != "" {
		return nil
	}
	return strings.Fields(profile.CredentialProcess)
}
