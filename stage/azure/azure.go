//go:build !slim

// Package azure is the backend for Azure Blob Storage (az://). A file is staged as uncommitted blocks
// of its final blob and published by a conditional Put Block List.
//
//  1. The block IDs are unique to the upload, and the server verifies each block's CRC64. An empty
//     blob in .clinkctl/staged/ records the finished upload.
//  2. After the decision, the backend flags that record, and sends Put Block List with
//     If-None-Match: *, so it overwrites nothing. With replace: ours, the precondition is the ETag
//     of the earlier export.
//  3. Once the blob is confirmed, the record is deleted.
//
// If blocks are missing and the record is not flagged, they have expired or a write to the same
// blob has discarded them, and the file is rebuilt. If the record is flagged or missing, the file
// may have been published.
//
// An abort deletes the record, after which those blocks are never committed. All block IDs of a
// blob must have one length, so another program's uncommitted blocks can prevent staging.
package azure

import (
	"errors"
	"regexp"

	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
	"github.com/clinkctl/clinkctl/stage/options"
)

const name = "azure"

// Env is what the backend takes from its process: Random, Now and Sleep. All are required.
type Env = blob.Env

type settings struct {
	blob.Settings
	login
	tier, encryptionScope string
	tags                  map[string]string
}

var (
	accountName = regexp.MustCompile(`^[a-z0-9]{3,24}$`)
	identifier  = regexp.MustCompile(`^[A-Za-z_]\w*$`)
)

// Backend returns the backend for az:// URLs.
func Backend(env Env) stage.Backend {
	return blob.Service[settings]{
		Name: name,
		// Azure stores a backslash as a slash.
		Naming: blob.Naming{Scheme: "az", BucketTerm: "container", BucketName: containerOrWorkspace, Forbidden: `\`, Review: reviewKey},
		Options: []options.Option[settings]{
			{Name: "account", Resource: setting.Account, Help: "Storage account; default: AZURE_STORAGE_ACCOUNT",
				Read: options.Text(func(s *settings) *string { return &s.account }, checkAccount)},
			{Name: "endpoint", Resource: setting.URL, Help: "Blob service URL; default: AZURE_STORAGE_SERVICE_ENDPOINT or https://ACCOUNT.blob.core.windows.net",
				Read: options.Text(func(s *settings) *string { return &s.endpoint }, options.CheckURL)},
			{Name: "account_key", Resource: setting.Secret, Help: "Account key, given as env:NAME or file:/path; default: AZURE_STORAGE_KEY",
				Read: options.Text(func(s *settings) *string { return &s.key }, options.CheckReference)},
			{Name: "sas_token", Resource: setting.Secret, Help: "Shared access signature, given as env:NAME or file:/path; default: AZURE_STORAGE_SAS_TOKEN",
				Read: options.Text(func(s *settings) *string { return &s.sas }, options.CheckReference)},
			{Name: "connection_string", Resource: setting.Secret, Help: "Connection string, given as env:NAME or file:/path; default: AZURE_STORAGE_CONNECTION_STRING",
				Read: options.Text(func(s *settings) *string { return &s.connection }, options.CheckReference)},
			{Name: "access_tier", Help: "Access tier of output files; default: the account's", Shape: true,
				Read: options.Choice(func(s *settings) *string { return &s.tier }, "Hot", "Cool", "Cold")},
			{Name: "encryption_scope", Help: "Encryption scope; default: the container's", Shape: true,
				Read: options.Text(func(s *settings) *string { return &s.encryptionScope }, blob.CheckHeader)},
			{Name: "tags", Help: "Up to 10 index tags for output files, such as [CostCenter=42, Team=data]", Shape: true,
				Read: options.Pairs(func(s *settings) *map[string]string { return &s.tags }, "[CostCenter=42, Team=data]")},
		},
		Common:      func(s *settings) *blob.Settings { return &s.Settings },
		Check:       settings.check,
		CheckBucket: settings.checkContainer,
		Connect:     connect,
	}.Backend(env)
}

func checkAccount(v string) error {
	if !accountName.MatchString(v) {
		return errors.New("must be 3 to 24 lowercase letters and digits")
	}
	return nil
}

func (s settings) check() error {
	for key, value := range s.Metadata {
		if !identifier.MatchString(key) || blob.CheckHeader(value) != nil {
			return options.Errorf(name, "metadata", "has the invalid entry %q; Azure requires a name such as cost_center and an ASCII value", key)
		}
	}
	switch {
	case len(s.tags) > 10:
		return options.Errorf(name, "tags", "has more than 10 entries, the Azure limit")
	case s.connection != "" && s.key+s.sas != "":
		return options.Errorf(name, "connection_string", "cannot be combined with account_key or sas_token; set only one")
	case s.key != "" && s.sas != "":
		return options.Errorf(name, "sas_token", "cannot be combined with account_key; set only one")
	case s.Anonymous && s.hasSecret():
		return options.Errorf(name, "anonymous", "cannot be combined with credentials; set only one")
	}
	return nil
}
