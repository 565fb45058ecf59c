//go:build !slim

package azure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
	"github.com/clinkctl/clinkctl/stage/internal/vended"
	"github.com/clinkctl/clinkctl/stage/options"
)

// login is an account and its credentials. The secrets are references until resolve reads them.
type login struct {
	account, endpoint    string
	key, sas, connection string
}

func (l login) hasSecret() bool { return l.key+l.sas+l.connection != "" }

// resolve reads the secrets and applies the Azure CLI's environment variables. It ignores variables
// that belong to another account than the job's.
func (l login) resolve(anonymous bool, getenv func(string) string) (login, error) {
	explicit := anonymous || l.hasSecret()
	for name, field := range map[string]*string{"account_key": &l.key, "sas_token": &l.sas, "connection_string": &l.connection} {
		reference := *field
		if reference == "" {
			continue
		}
		value, err := options.Secret(reference)
		if err != nil {
			// Not wrapped: a missing file must not look like a missing destination.
			return l, fmt.Errorf("azure option %s: %v", name, err)
		}
		*field = strings.TrimSpace(string(value))
		if *field == "" {
			return l, fmt.Errorf("azure option %s: %s is empty", name, reference)
		}
	}
	connection := strings.TrimSpace(getenv("AZURE_STORAGE_CONNECTION_STRING"))
	if !explicit && l.matches(connection) {
		l.connection = connection
	}
	if l.connection != "" {
		if !l.matches(l.connection) {
			return l, errors.New("the connection string is for another account or endpoint than the job's; correct or remove one of them")
		}
		return l, nil
	}
	account := getenv("AZURE_STORAGE_ACCOUNT")
	if l.account = cmp.Or(l.account, account); account == "" || account == l.account {
		l.endpoint = cmp.Or(l.endpoint, getenv("AZURE_STORAGE_SERVICE_ENDPOINT"))
		if !explicit {
			l.key, l.sas = strings.TrimSpace(getenv("AZURE_STORAGE_KEY")), strings.TrimSpace(getenv("AZURE_STORAGE_SAS_TOKEN"))
		}
	}
	if l.account == "" && (l.endpoint == "" || l.key != "") {
		return l, errors.New("no storage account; set AZURE_STORAGE_ACCOUNT, AZURE_STORAGE_CONNECTION_STRING or the account option")
	}
	if err := checkAccount(l.account); l.account != "" && err != nil {
		return l, fmt.Errorf("AZURE_STORAGE_ACCOUNT %w", err)
	}
	l.endpoint = cmp.Or(l.endpoint, "https://"+l.account+".blob.core.windows.net")
	if err := options.CheckURL(l.endpoint); err != nil {
		return l, fmt.Errorf("AZURE_STORAGE_SERVICE_ENDPOINT %w", err)
	}
	if !anonymous && !l.hasSecret() && !strings.HasPrefix(l.endpoint, "https://") {
		return l, errors.New("default credentials are sent only over HTTPS; use an https:// endpoint, or set AZURE_STORAGE_KEY for an emulator")
	}
	return l, nil
}

// matches reports whether a connection string is for the login's account and endpoint, if it has them.
func (l login) matches(connection string) bool {
	fields := map[string]string{}
	for field := range strings.SplitSeq(connection, ";") {
		key, value, _ := strings.Cut(field, "=")
		fields[key] = value
	}
	account := fields["AccountName"]
	endpoint := cmp.Or(fields["BlobEndpoint"], "https://"+account+".blob."+cmp.Or(fields["EndpointSuffix"], "core.windows.net"))
	sameAccount := l.account == "" || l.account == account || account == "" && strings.Contains(endpoint, "://"+l.account+".")
	return sameAccount && (l.endpoint == "" || strings.TrimRight(l.endpoint, "/") == strings.TrimRight(endpoint, "/"))
}

func connect(ctx context.Context, s settings, containerName string) (blob.Bucket, error) {
	provider := vended.From(ctx)
	if provider != nil {
		s.Anonymous, s.login = true, login{account: s.account, endpoint: s.endpoint}
	}
	l, err := s.resolve(s.Anonymous, os.Getenv)
	if err != nil {
		return nil, err
	}
	httpClient, err := s.HTTPClient()
	if err != nil {
		return nil, err
	}
	if provider != nil {
		httpClient.Transport = vended.Transport{Provider: provider, Next: httpClient.Transport, Authorize: func(r *http.Request, sas string) {
			r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+strings.TrimPrefix(sas, "?"), "&")
		}}
	}
	var o container.ClientOptions
	o.Transport = httpClient
	o.Telemetry.Disabled = true
	o.PerCallPolicies = []policy.Policy{pinVersion{}}
	// To the SDK, 0 retries means its default and -1 means none.
	o.Retry = policy.RetryOptions{MaxRetries: int32(cmp.Or(s.Retries-1, -1)), RetryDelay: 200 * time.Millisecond}
	client, err := l.newClient(containerName, s.Anonymous, &o)
	if err != nil {
		return nil, err
	}
	if _, err := url.Parse(client.URL()); err != nil { // the error would quote the SAS token
		return nil, errors.New("the endpoint or SAS token is not valid in a URL; check it for stray characters")
	}
	return &bucket{s, containerName, client}, nil
}

func (l login) newClient(containerName string, anonymous bool, o *container.ClientOptions) (*container.Client, error) {
	address := strings.TrimRight(l.endpoint, "/") + "/" + containerName
	switch {
	case l.connection != "":
		client, err := container.NewClientFromConnectionString(l.connection, containerName, o)
		if err != nil {
			return nil, errors.New("invalid connection string; it needs AccountName and a base64 AccountKey, or BlobEndpoint and SharedAccessSignature")
		}
		return client, nil
	case l.key != "":
		key, err := container.NewSharedKeyCredential(l.account, l.key)
		if err != nil {
			return nil, errors.New("the account key is not valid base64; copy it again from the storage account")
		}
		return container.NewClientWithSharedKeyCredential(address, key, o)
	case l.sas != "":
		return container.NewClientWithNoCredential(address+"?"+strings.TrimPrefix(l.sas, "?"), o)
	case anonymous:
		return container.NewClientWithNoCredential(address, o)
	}
	if err := secret.CheckPathVariables("AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_FEDERATED_TOKEN_FILE"); err != nil {
		return nil, err
	}
	// The chain keeps its own transport, because a proxy cannot reach the managed identity endpoint.
	chain, err := azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{
		ClientOptions: policy.ClientOptions{Telemetry: o.Telemetry}})
	if err != nil {
		return nil, fmt.Errorf("no usable credentials; run `az login` or set AZURE_STORAGE_KEY: %v", err)
	}
	return container.NewClient(address, chain, o)
}
