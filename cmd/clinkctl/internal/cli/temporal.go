package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/secret"
)

// temporalOptions are the connection settings of run and worker.
func temporalOptions() []config.Option {
	return []config.Option{
		config.CommandOption("temporal", "Use the Temporal server at this `host:port`"),
		config.CommandOption("temporal-namespace", "Temporal namespace (default: default)"),
		config.CommandOption("temporal-task-queue", "Task queue that the workers poll (default: clinkctl)"),
		config.CommandOption("temporal-tls", "Connect with TLS; implied by the other TLS flags and by an API key"),
		config.CommandOption("temporal-tls-ca", "PEM `file` of the CA certificates to trust (default: the system's)"),
		config.CommandOption("temporal-tls-cert", "PEM `file` of the client certificate, for mutual TLS"),
		config.CommandOption("temporal-tls-key", "PEM `file` of the client certificate's key"),
		config.CommandOption("temporal-tls-server-name", "Name to expect in the server's certificate (default: the host)"),
		config.CommandOption("temporal-api-key", "API key, as env:NAME, file:/path or the key itself"),
	}
}

func temporalSetting(s *config.Settings, suffix string) string {
	return s.Text(config.Option{Flag: "temporal" + suffix})
}

// parseTemporal returns the connection settings, or nil without --temporal.
func parseTemporal(a *app, s *config.Settings) (_ *wiring.SchedulerOptions, err error) {
	o := &wiring.SchedulerOptions{
		Address:   temporalSetting(s, ""),
		Namespace: cmp.Or(temporalSetting(s, "-namespace"), "default"),
		TaskQueue: cmp.Or(temporalSetting(s, "-task-queue"), "clinkctl"),
		Log:       a.log,
	}
	if o.Address == "" {
		return nil, nil
	}

	host, port, _ := net.SplitHostPort(o.Address) // both are empty after an error
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || host == "" {
		return nil, config.UsageErrorf("--temporal must be host:port, such as temporal.example.com:7233, got %q", o.Address)
	}

	o.APIKey, err = temporalAPIKey(a, temporalSetting(s, "-api-key"))
	if err != nil {
		return nil, err
	}

	for _, suffix := range []string{"-tls", "-tls-ca", "-tls-cert", "-tls-key", "-tls-server-name", "-api-key"} {
		if flag := (config.Option{Flag: "temporal" + suffix}); s.IsEmpty(flag) {
			message.Warnf("unencrypted", "--%s is empty, so the connection may be unencrypted; check for an unset variable, or remove the flag", flag.Name()).
				Log(a.log)
		}
	}
	o.TLS, err = temporalTLS(s)
	return o, err
}

func temporalAPIKey(a *app, given string) (string, error) {
	key := given
	if name, ok := strings.CutPrefix(given, "env:"); ok {
		key = a.wiring.Getenv(name)
		if key == "" {
			return "", config.UsageErrorf("--temporal-api-key: %w", secret.ErrUnset)
		}
	} else if name, ok := strings.CutPrefix(given, "file:"); ok {
		if err := secret.CheckPath(name); err != nil {
			return "", config.UsageErrorf("--temporal-api-key: what follows file: %w", err)
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return "", config.UsageErrorf("--temporal-api-key: %w", err)
		}
		key = string(data)
	}

	key = strings.TrimSpace(key)
	if key == "" && given != "" {
		return "", config.UsageErrorf("--temporal-api-key: %s is empty", given)
	}
	return key, nil
}

func temporalTLS(s *config.Settings) (*tls.Config, error) {
	ca := temporalSetting(s, "-tls-ca")
	cert := temporalSetting(s, "-tls-cert")
	key := temporalSetting(s, "-tls-key")
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: temporalSetting(s, "-tls-server-name")}

	implied := cmp.Or(ca, cert, key, cfg.ServerName, temporalSetting(s, "-api-key")) != ""
	on, err := strconv.ParseBool(cmp.Or(temporalSetting(s, "-tls"), strconv.FormatBool(implied)))
	switch {
	case err != nil:
		return nil, config.UsageErrorf("--temporal-tls must be true or false, got %q", temporalSetting(s, "-tls"))
	case !on && implied:
		return nil, config.UsageErrorf("an API key and the --temporal-tls-* flags need TLS; remove --temporal-tls=false")
	case !on:
		return nil, nil
	case (cert == "") != (key == ""):
		return nil, config.UsageErrorf("--temporal-tls-cert and --temporal-tls-key must be given together")
	}

	for _, suffix := range []string{"-tls-ca", "-tls-cert", "-tls-key"} {
		if err := secret.CheckPath(temporalSetting(s, suffix)); err != nil {
			return nil, config.UsageErrorf("--temporal%s %w", suffix, err)
		}
	}

	if ca != "" {
		pem, err := os.ReadFile(ca)
		if err != nil {
			return nil, config.UsageErrorf("--temporal-tls-ca: %w", err)
		}
		cfg.RootCAs = x509.NewCertPool()
		if !cfg.RootCAs.AppendCertsFromPEM(pem) {
			return nil, config.UsageErrorf("--temporal-tls-ca: %s contains no PEM certificate", ca)
		}
	}

	if cert != "" { // read for each connection, since a worker can outlive a certificate
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := tls.LoadX509KeyPair(cert, key)
			return &pair, err
		}
		if _, err := cfg.GetClientCertificate(nil); err != nil {
			return nil, config.UsageErrorf("--temporal-tls-cert: %w", err)
		}
	}
	return cfg, nil
}

func dialTemporal(a *app, o wiring.SchedulerOptions) (wiring.Scheduler, error) {
	if a.wiring.Temporal == nil {
		return nil, config.UsageErrorf("%w", wiring.OmittedError("Temporal"))
	}
	return a.wiring.Temporal(context.Background(), o)
}
