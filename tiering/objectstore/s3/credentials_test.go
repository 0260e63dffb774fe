package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// MinIO's library caches credentials until they are reported as expired. It must use new ones at once, not only after
// the store rejects the old ones.
func TestMiniosLibrarySignsWithRenewedCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetched := 0
		cache := remote.NewCredentialCache(func(context.Context) (objectstore.Credentials, error) {
			fetched++
			return objectstore.Credentials{ID: fmt.Sprint("id", fetched), Expires: time.Now().Add(time.Hour)}, nil
		}, func(time.Time, error) {})
		library := miniocredentials.New(&minioProvider{credentials: cache})
		for hour := range 3 {
			if _, err := cache.Get(t.Context()); err != nil { // as a request that is on its way does
				t.Fatal(err)
			}
			signed, err := library.GetWithContext(nil)
			if err != nil || signed.AccessKeyID != fmt.Sprint("id", fetched) || fetched != hour+1 {
				t.Errorf("after %d hours requests are signed by %s, and id%d are the newest: %v", hour, signed.AccessKeyID,
					fetched, err)
			}
			time.Sleep(56 * time.Minute)
		}
	})
}

func TestMinioCredentialsComeFromWhereItsToolsLook(t *testing.T) {
	dir := t.TempDir()
	mc, awsFile := filepath.Join(dir, "config.json"), filepath.Join(dir, "credentials")
	fresh := filepath.Join(dir, "fresh.json") // as mc writes it by itself when it is first run
	write := func(name, content string) {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(mc, `{"version":"10","aliases":{"mine":{"url":"http://store","accessKey":"from mc","secretKey":"s","api":"S3v4"}}}`)
	write(fresh, `{"version":"10","aliases":{"s3":{"url":"https://s3.amazonaws.com","accessKey":"YOUR-ACCESS-KEY-HERE",`+
		`"secretKey":"YOUR-SECRET-KEY-HERE","api":"S3v4"}}}`)
	write(awsFile, "[default]\naws_access_key_id = from aws\naws_secret_access_key = s\n")
	for _, test := range []struct {
		name string
		env  map[string]string
		want string
	}{
		{"MinIO's environment first", map[string]string{"MINIO_ROOT_USER": "root", "MINIO_ROOT_PASSWORD": "s",
			"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "s"}, "root"},
		{"then Amazon's", map[string]string{"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "s",
			"MINIO_SHARED_CREDENTIALS_FILE": mc, "MINIO_ALIAS": "mine"}, "id"},
		{"then its file", map[string]string{"MINIO_SHARED_CREDENTIALS_FILE": mc, "MINIO_ALIAS": "mine",
			"AWS_SHARED_CREDENTIALS_FILE": awsFile}, "from mc"},
		{"then Amazon's file", map[string]string{"AWS_SHARED_CREDENTIALS_FILE": awsFile}, "from aws"},
		{"F35 not what stands in its file until there are keys", map[string]string{"MINIO_SHARED_CREDENTIALS_FILE": fresh,
			"AWS_SHARED_CREDENTIALS_FILE": awsFile}, "from aws"},
		{"then a role, if there may be one", map[string]string{"MINIO_SHARED_CREDENTIALS_FILE": fresh}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			setCredentials(t)
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "")
			for name, value := range test.env {
				t.Setenv(name, value)
			}
			got, err := minioCredentials(newStandIn(t))(t.Context())
			if got.ID != test.want || (err != nil) != (test.want == "") || err != nil && !errors.Is(err, errNoCredentials) {
				t.Errorf("%q, %v", got.ID, err)
			}
		})
	}
}

// slowCredentials issues keys for an hour, and takes a second for each.
func slowCredentials() remote.FetchCredentials {
	issued := 0
	return func(ctx context.Context) (objectstore.Credentials, error) {
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return objectstore.Credentials{}, err
		}
		issued++
		return objectstore.Credentials{ID: fmt.Sprint("id", issued), Secret: "secret", Expires: time.Now().Add(time.Hour)}, nil
	}
}

// A slow read is repeated, and the faster request cancels the one that is renewing the credentials.
func TestCredentialRenewalOutlivesTheRequestThatStartedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := remote.NewCredentialCache(slowCredentials(), func(_ time.Time, err error) {
			if err != nil {
				t.Errorf("a renewal is counted as failed: %v", err)
			}
		})
		const timeout = 100 * time.Millisecond
		for round, age := range []time.Duration{0, 56 * time.Minute, 2 * time.Hour} { // no keys, due keys, expired keys
			time.Sleep(age)
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			_, err := cache.Get(ctx)
			cancel()
			if took := time.Since(began); took != timeout || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("after %v, the cancelled request took %v: %v", age, took, err)
			}
			time.Sleep(time.Second)
			if keys, fresh, _ := cache.Look(); !fresh || keys.ID != fmt.Sprint("id", round+1) {
				t.Errorf("after %v, the keys are %q, and fresh is %t", age, keys.ID, fresh)
			}
		}
	})
}

func TestCredentialRenewalEndsWhenTheStoreIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var result error
		cache := remote.NewCredentialCache(slowCredentials(), func(_ time.Time, err error) { result = err })
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, _ = cache.Get(ctx)
		store := &S3{credentials: cache, connection: remote.NewConnection(objectstore.Setup{}, "", nil)}
		if err := store.Close(); err != nil || !errors.Is(result, context.Canceled) {
			t.Errorf("Close returned %v, and the renewal %v", err, result)
		}
	})
}

func TestCredentialsWithALineBreakStopANewStoreWithTheCause(t *testing.T) {
	for variable, want := range map[string]string{
		"AWS_ACCESS_KEY_ID": "the access key id contains a line break", "AWS_SESSION_TOKEN": "the token contains a line break",
		"AWS_SECRET_ACCESS_KEY": "the secret key starts or ends with a line break", "AWS_REGION": `the region "a\n" contains a line break`,
	} {
		eachScheme(t, func(t *testing.T, location string, network *standIn) {
			t.Setenv(variable, "topsecret\n")
			if variable == "AWS_REGION" {
				t.Setenv(variable, "a\n")
			}
			network.intercept = func(*http.Request, []byte) *http.Response { return rejection(403, "SignatureDoesNotMatch", "no") }
			_, logged, err := openWith(t, location, network)
			if text := fmt.Sprint(err, logged); err == nil || !strings.Contains(text, want) || strings.Contains(text, "topsecret") {
				t.Errorf("%s: %s", variable, text)
			}
		})
	}
}

// A self-hosted store may have been given its password from the same file.
func TestCredentialsWithALineBreakInTheSecretWorkIfTheStoreAcceptsThem(t *testing.T) {
	eachScheme(t, func(t *testing.T, location string, network *standIn) {
		t.Setenv("AWS_SECRET_ACCESS_KEY", "secret\n")
		if store, _, err := openWith(t, location, network); err != nil || !store.Probed() {
			t.Error(err)
		}
	})
}
