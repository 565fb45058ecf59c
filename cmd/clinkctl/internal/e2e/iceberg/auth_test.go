//go:build integration && !slim

package iceberg

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

// The catalog has no authentication, so the proxy checks the credentials.
func TestAuthentication(t *testing.T) {
	const token, secret = "token-4711", "secret-0815"
	for name, c := range map[string]struct{ variable, value, option string }{
		"token":           {"ICEBERG_TOKEN", token, "timeout=1m"},
		"token reference": {"OTHER", token, "token=env:OTHER"},
		"oauth2":          {"ICEBERG_CREDENTIAL", "etl:" + secret, "scope=lake"},
		"sigv4":           {"AWS_REGION", "us-east-1", "sigv4=glue"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "rest")
			f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				form, _ := url.ParseQuery(string(peek(r)))
				switch {
				case r.URL.Path == "/v1/oauth/tokens" && form.Get("client_id") == "etl" && form.Get("client_secret") == secret && form.Get("scope") == "lake":
					w.Header().Set("Content-Type", "application/json")
					fmt.Fprintf(w, `{"access_token": %q, "token_type": "bearer", "expires_in": 3600}`, token)
				case r.Header.Get("Authorization") == "Bearer "+token, validSignature(t, r):
					next.ServeHTTP(w, r)
				default:
					w.WriteHeader(http.StatusUnauthorized)
				}
			})))
			certificate := f.serveProxy(httptest.NewTLSServer).Certificate()
			f.run(64).Says("ca_file")
			f.WriteFile("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})))
			f.flags = []string{"-v", "--set", "sinks.0.iceberg.ca_file=" + f.Path("ca.pem"), "--set", "sinks.0.iceberg." + c.option}
			t.Setenv(c.variable, c.value+"0")
			output := f.run(64).Says("ICEBERG_TOKEN").Err
			t.Setenv(c.variable, c.value)
			output += f.run(0).Err + string(f.State().Begun.Plan) + f.python("print(t.metadata)")
			if strings.Contains(output, token) || strings.Contains(output, secret) {
				t.Errorf("a secret was disclosed: %s", output)
			}
			f.expect(ids, allIDs)
		})
	}
}

func TestRejectedScope(t *testing.T) {
	f := newFixture(t, "rest")
	t.Setenv("ICEBERG_CREDENTIAL", "etl:secret")
	f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Path != "/v1/oauth/tokens" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		if r.FormValue("scope") == "PRINCIPAL_ROLE:ALL" {
			fmt.Fprint(w, `{"access_token": "t", "token_type": "bearer", "expires_in": 3600}`)
			return
		}
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"error": "invalid_scope", "error_description": "The scope is invalid"}`)
	})))
	f.run(64).Says("iceberg.scope").Says("PRINCIPAL_ROLE:ALL")
	f.run(0, "--set", "sinks.0.iceberg.scope=PRINCIPAL_ROLE:ALL")
}

func validSignature(t *testing.T, r *http.Request) bool {
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	signed := r.Clone(r.Context())
	signed.Header.Del("Accept-Encoding") // added after signing
	sign(t, signed, peek(r), "glue", at)
	return err == nil && signed.Header.Get("Authorization") == r.Header.Get("Authorization")
}

func TestRedirectToAnotherServer(t *testing.T) {
	f := newFixture(t, "rest")
	f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		http.Redirect(w, r, f.properties["uri"]+r.URL.Path, http.StatusTemporaryRedirect)
	})))
	f.run(64).Says("redirects")
}
