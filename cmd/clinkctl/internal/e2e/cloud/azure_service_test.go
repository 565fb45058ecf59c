//go:build integration && !slim

package cloud_test

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func TestAzureForeignBlocks(t *testing.T) {
	t.Parallel()
	b, w := newAzure(t), harness.NewWorkspace(t)
	client, _ := azureClient(t, strings.TrimPrefix(b.url, "az://"))
	_, err := client.NewBlockBlobClient("f/orders.csv").StageBlock(t.Context(), base64.StdEncoding.EncodeToString([]byte("0001")),
		streaming.NopCloser(strings.NewReader("x")), nil)
	must(t, err)
	to := []string{"--to", b.url + "/f/orders.csv", "--key", "k"}
	if r := b.command(w, "run", to...).Says("uploading an empty blob of this name and deleting it"); r.Code == 0 {
		t.Fatal("the run succeeded")
	}
	b.put("f/orders.csv", nil)
	b.remove("f/orders.csv")
	b.command(w, "run", to...).Exits(0, "")
	if got := string(b.get("f/orders.csv")); got != w.ReadFile("orders.csv") {
		t.Errorf("orders.csv holds %q", got)
	}
}

func TestAzureAccountWithOlderAPI(t *testing.T) {
	t.Parallel()
	for newest, want := range map[string]int{"2021-12-02": 0, "2019-02-02": 1} {
		b, w := newAzure(t), harness.NewWorkspace(t)
		target, err := url.Parse(b.server)
		must(t, err)
		forward := httputil.NewSingleHostReverseProxy(target)
		forward.Transport = &http.Transport{DisableKeepAlives: true}
		front := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Ms-Version") <= newest {
				forward.ServeHTTP(rw, r)
				return
			}
			rw.Header().Set("X-Ms-Error-Code", "InvalidHeaderValue")
			http.Error(rw, "<Error><Code>InvalidHeaderValue</Code><HeaderName>x-ms-version</HeaderName></Error>", http.StatusBadRequest)
		}))
		t.Cleanup(front.Close)
		b.server = front.URL
		r := b.command(w, "run", "--to", b.url+"/o/").Exits(want, "")
		if want != 0 {
			r.Says("rejected the header x-ms-version")
		}
	}
}

func TestAzurePartitionEndsInDot(t *testing.T) {
	t.Parallel()
	b, w := newAzure(t), harness.NewWorkspace(t)
	w.WriteFile("orders.csv", "id,co\n1,Acme Inc.\n2,Acme Inc\n")
	r := b.command(w, "run", "--to", b.url+"/o/", "--partition-by", "co").Exits(0, "")
	if !strings.Contains(r.Out+r.Err, `o/co=Acme Inc.\" ends in a dot`) || len(b.keys("o/co=Acme Inc./")) != 1 {
		t.Errorf("output: %s%s\nobjects: %q", r.Out, r.Err, b.keys("o/"))
	}
}

// The connection string leads to Azurite, and names the account "test".
func TestAzureHadoopURLs(t *testing.T) {
	t.Parallel()
	b, w := newAzure(t), harness.NewWorkspace(t)
	container := strings.TrimPrefix(b.url, "az://")
	abfss, wasbs := "abfss://"+container+"@test.dfs.core.windows.net", "wasbs://"+container+"@test.blob.core.windows.net"
	const connection = ".azure.connection_string=env:AZURE_STORAGE_CONNECTION_STRING"
	b.put("in/a.csv", []byte(w.ReadFile("orders.csv")))
	for _, to := range []string{abfss, b.url} { // the second run finds the key committed
		w.Call(production.Wiring(), "run", "--from", wasbs+"/in/*.csv", "--to", to+"/o/{key}.csv", "--key", "k",
			"--set", "source"+connection, "--set", "sinks.0"+connection).Exits(0, "")
	}
	if got := string(b.get("o/k.csv")); got != w.ReadFile("orders.csv") {
		t.Errorf("k.csv holds %q", got)
	}
}
