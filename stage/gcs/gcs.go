//go:build !slim

// Package gcs is the backend for Google Cloud Storage (gs://). A file is uploaded to a staging object
// and published by an atomic move with a generation precondition.
//
//  1. Each file is uploaded to .clinkctl/staged/, under a unique name without an extension, with
//     its final metadata and storage class. Its CRC32C is compared with the server's.
//  2. After the decision, objects.move renames it with ifGenerationMatch=0, so it overwrites
//     nothing and cannot be published twice. With replace: ours, the precondition is the generation
//     of the earlier export.
//  3. The manifest records the confirmed object's generation.
//
// If a staged object lacks the token or the server refuses moves, it is instead copied by a
// rewrite, with the same precondition, and deleted once the copy is confirmed. A refusal is a 400,
// 403, 404, 405 or 501 after which the staged object still exists. The first answer that a process
// gets, normally in the probe, holds for the rest of its run.
package gcs

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"time"

	"cloud.google.com/go/auth/credentials"
	"cloud.google.com/go/auth/httptransport"
	"cloud.google.com/go/storage"
	"github.com/googleapis/gax-go/v2"
	"google.golang.org/api/option"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
	"github.com/clinkctl/clinkctl/stage/internal/vended"
	"github.com/clinkctl/clinkctl/stage/options"
)

const name = "gcs"

// Env is what the backend takes from its process: Random, Now and Sleep. All are required.
type Env = blob.Env

type settings struct {
	blob.Settings
	endpoint, token, billingProject string
	class, kmsKey                   string
}

// Backend returns the backend for gs:// URLs.
func Backend(env Env) stage.Backend { return service().Backend(env) }

func service() blob.Service[settings] {
	return blob.Service[settings]{
		Name:       name,
		Naming:     blob.Naming{Scheme: "gs", BucketTerm: "bucket", BucketName: regexp.MustCompile(`^[a-z0-9][a-z0-9._-]+[a-z0-9]$`)},
		Sequential: true,
		Options: []options.Option[settings]{
			{Name: "endpoint", Resource: setting.URL, Help: "Server URL, such as https://host:port; default: STORAGE_EMULATOR_HOST or Google's",
				Read: options.Text(func(s *settings) *string { return &s.endpoint }, options.CheckURL)},
			{Name: "token", Resource: setting.Secret, Help: "OAuth2 access token, given as env:NAME or file:/path; default: Application Default Credentials",
				Read: options.Text(func(s *settings) *string { return &s.token }, options.CheckReference)},
			{Name: "billing_project", Help: "Project to charge for a Requester Pays bucket",
				Read: options.Text(func(s *settings) *string { return &s.billingProject }, nil)},
			{Name: "storage_class", Help: "Storage class of output files; default: the bucket's", Shape: true,
				Read: options.Choice(func(s *settings) *string { return &s.class }, "STANDARD", "NEARLINE", "COLDLINE", "ARCHIVE")},
			{Name: "kms_key", Help: "Cloud KMS key, as projects/P/locations/L/keyRings/R/cryptoKeys/K", Shape: true,
				Read: options.Text(func(s *settings) *string { return &s.kmsKey }, nil)},
		},
		Common:  func(s *settings) *blob.Settings { return &s.Settings },
		Check:   settings.check,
		Connect: connect,
	}
}

func (s settings) check() error {
	if s.Anonymous && s.token != "" {
		return options.Errorf(name, "token", "cannot be combined with anonymous; set only one")
	}
	return nil
}

func connect(ctx context.Context, s settings, bucketName string) (blob.Bucket, error) {
	if host := os.Getenv("STORAGE_EMULATOR_HOST"); host != "" && s.endpoint == "" {
		s.endpoint = host
		s.Anonymous = true
		if !strings.Contains(host, "://") {
			s.endpoint = "http://" + host
		}
		if err := options.CheckURL(s.endpoint); err != nil {
			return nil, fmt.Errorf("STORAGE_EMULATOR_HOST %w", err)
		}
	}
	s.endpoint = cmp.Or(s.endpoint, "https://storage.googleapis.com")
	httpClient, err := s.HTTPClient()
	if p := vended.From(ctx); err == nil && p != nil {
		httpClient.Transport = vended.Transport{Provider: p, Next: httpClient.Transport, Authorize: func(r *http.Request, token string) {
			r.Header.Set("Authorization", "Bearer "+token)
		}}
	} else if err == nil {
		err = s.authorize(httpClient)
	}
	if err != nil {
		return nil, err
	}
	httpClient.Transport = asStored{httpClient.Transport}
	root := strings.TrimSuffix(strings.TrimRight(s.endpoint, "/"), "/storage/v1")
	// httpClient authenticates. WithoutAuthentication stops the SDK's own search for credentials.
	client, err := storage.NewClient(context.WithoutCancel(ctx), option.WithHTTPClient(httpClient), option.WithoutAuthentication(),
		option.WithEndpoint(root+"/storage/v1/"), option.WithTelemetryDisabled(), storage.WithDisabledClientMetrics(), storage.WithJSONReads())
	if err != nil {
		return nil, err
	}
	// Every request is conditional or idempotent. The delays suit the limit of one write per second
	// to an object.
	client.SetRetry(storage.WithPolicy(storage.RetryAlways), storage.WithMaxAttempts(s.Retries),
		storage.WithBackoff(gax.Backoff{Initial: 500 * time.Millisecond, Max: 20 * time.Second, Multiplier: 2}))
	return &bucket{settings: s, handle: client.Bucket(bucketName).UserProject(s.billingProject)}, nil
}

// asStored turns off decompressive transcoding, under which GCS ignores ranges and returns more bytes
// than the object's size. The SDK's ReadCompressed does the same, but only with the XML API.
type asStored struct{ next http.RoundTripper }

func (t asStored) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Get("alt") == "media" {
		r = r.Clone(r.Context())
		r.Header.Set("Accept-Encoding", "gzip")
	}
	return t.next.RoundTrip(r)
}

// authorize makes a client send credentials.
func (s settings) authorize(client *http.Client) error {
	switch {
	case s.token != "":
		t := tokenTransport{client.Transport, s.token}
		client.Transport = t
		_, err := t.token()
		return err
	case s.Anonymous:
		return nil
	case !strings.HasPrefix(s.endpoint, "https://"):
		return advice.Errorf("default credentials are sent only over HTTPS; use an https:// endpoint, or %s for an emulator", advice.Value("anonymous", "true").Set())
	}
	if err := secret.CheckPathVariables("GOOGLE_APPLICATION_CREDENTIALS"); err != nil {
		return err
	}
	creds, err := credentials.DetectDefault(&credentials.DetectOptions{
		Scopes: []string{"https://www.googleapis.com/auth/cloud-platform"}, Client: &http.Client{Transport: client.Transport}})
	if err != nil {
		return fmt.Errorf("no usable credentials; set GOOGLE_APPLICATION_CREDENTIALS, run `gcloud auth application-default login` or attach a service account: %w", err)
	}
	return httptransport.AddAuthorizationMiddleware(client, creds)
}

// tokenTransport reads the token for each request, so that another process can renew its file.
type tokenTransport struct {
	next      http.RoundTripper
	reference string
}

func (t tokenTransport) token() (string, error) {
	token, err := options.Secret(t.reference)
	if err != nil {
		// Not wrapped: a missing token file must not look like a missing object.
		return "", fmt.Errorf("gcs option token: %v", err)
	}
	return strings.TrimSpace(string(token)), nil
}

func (t tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	token, err := t.token()
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	return t.next.RoundTrip(r)
}
