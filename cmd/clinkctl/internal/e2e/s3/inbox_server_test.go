//go:build integration

package s3_test

import (
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func newInbox(t *testing.T) (*harness.Workspace, harness.InboxStore) {
	w, store := newTableStore(t)
	client, _ := realServer(t)
	return w, harness.InboxStore{URL: store.To, Files: store.Files,
		Write: func(name, text string) {
			in := &awss3.PutObjectInput{Bucket: new(strings.TrimPrefix(store.To, "s3://")), Key: &name, Body: strings.NewReader(text)}
			if _, err := client.PutObject(t.Context(), in); err != nil {
				t.Fatal(err)
			}
		}}
}

func TestServerInbox(t *testing.T) {
	t.Parallel()
	w, store := newInbox(t)
	w.RunInbox(store, w.Run)
}

func TestServerKillInbox(t *testing.T) {
	t.Parallel()
	w, store := newInbox(t)
	w.KillInbox(store)
}
