//go:build !slim

package iceberg

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	modeAppend  = "append"
	modeReplace = "replace"
	modeUpsert  = "upsert"
)

type settings struct {
	catalogURL url.URL // http, https or sqlite
	table      string
	mode       string
	create     bool
	spillDir   string // for rows that wait for their partition's file

	replaceWhere scope.Scope
	primaryKey   []string
	changes      bool // the rows are captured changes
	queue        bool // an upsert may follow a newer one

	partitionBy   []string
	maxOpen       int
	maxFileBytes  int64 // 0 selects the table's target size
	location      string
	properties    map[string]string
	required, key []string       // columns of a new table; see Member
	edits         features.Edits // see InCommit

	warehouse, catalogName string
	metadataTo             string
	orphanAge, timeout     time.Duration
	maintain               *bool // nil leaves it to the table

	token, credential, oauthURL, scope string
	sigv4, region, caFile              string
	headers                            map[string]string
	vended                             bool
}

func defaults() settings {
	return settings{mode: modeAppend, maxOpen: 100, catalogName: "default", scope: "catalog", timeout: 30 * time.Second}
}

func knownOptions() []options.Option[settings] {
	return []options.Option[settings]{
		{Name: "warehouse", Resource: setting.URL, Help: "REST: the warehouse to request from the catalog; SQLite: where to create tables, by default beside the catalog file",
			Read: options.Text(func(s *settings) *string { return &s.warehouse }, checkLocation)},
		{Name: "catalog_name", Help: "Name of the catalog within a SQLite file",
			Read: options.Text(func(s *settings) *string { return &s.catalogName }, nil)},
		{Name: "location", Resource: setting.URL, Help: "Location of a table that create_table creates; default: chosen by the catalog",
			Read: options.Text(func(s *settings) *string { return &s.location }, checkLocation)},
		{Name: "properties", Resource: setting.URL, Help: "Properties of a table that create_table creates, such as [format-version=3]",
			Read: options.Pairs(func(s *settings) *map[string]string { return &s.properties }, "[format-version=3]")},
		{Name: "metadata_to", Resource: setting.URL, Help: "Directory outside the table for commit records and manifests; default: _clinkctl beside the table",
			Read: options.Text(func(s *settings) *string { return &s.metadataTo }, checkLocation)},
		{Name: "orphan_age", Help: "Age at which your table maintenance deletes orphan files; a run must finish sooner",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.orphanAge })},
		{Name: "maintain", Help: "Compact the table and expire its old snapshots after runs; default: only if an upsert job has created it",
			Read: options.As(setting.Truth, readMaintain)},
		{Name: "token", Resource: setting.Secret, Help: "Where to read a bearer token, as env:NAME or file:/path; default: env:ICEBERG_TOKEN",
			Read: secretReference(func(s *settings) *string { return &s.token })},
		{Name: "credential", Resource: setting.Secret, Help: "Where to read an OAuth2 CLIENT_ID:SECRET, as env:NAME or file:/path; default: env:ICEBERG_CREDENTIAL",
			Read: secretReference(func(s *settings) *string { return &s.credential })},
		{Name: "oauth_url", Resource: setting.URL, Help: "OAuth2 token endpoint; default: the catalog's",
			Read: options.Text(func(s *settings) *string { return &s.oauthURL }, options.CheckURL)},
		{Name: "scope", Help: "OAuth2 scope; Polaris needs PRINCIPAL_ROLE:ALL",
			Read: options.Text(func(s *settings) *string { return &s.scope }, nil)},
		{Name: "sigv4", Help: "Sign requests with AWS credentials for this service, such as glue, s3tables or execute-api",
			Read: options.Text(func(s *settings) *string { return &s.sigv4 }, nil)},
		{Name: "region", Help: "Region for sigv4; default: AWS_REGION or the profile's region",
			Read: options.Text(func(s *settings) *string { return &s.region }, nil)},
		{Name: "headers", Resource: setting.Secret, Help: "Extra headers of catalog requests, such as [Polaris-Realm=main]; give a secret value as env:NAME or file:/path",
			Read: options.As(setting.Pairs, readHeaders)},
		{Name: "vended_credentials", Help: "Use the storage credentials that the catalog sends for the table's files; needs metadata_to",
			Read: options.Truth(func(s *settings) *bool { return &s.vended })},
		{Name: "ca_file", Resource: setting.File, Help: "PEM file with CA certificates to trust in addition to the system's",
			Read: options.Text(func(s *settings) *string { return &s.caFile }, nil)},
		{Name: "timeout", Help: "Maximum wait for a catalog request",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.timeout })},
	}
}

// secretReference differs from options.Text in that its errors never quote the value.
func secretReference(field func(*settings) *string) options.Value[settings] {
	return options.As(setting.Text, func(s *settings, v any) error {
		*field(s), _ = v.(string)
		return options.CheckReference(*field(s))
	})
}

// allOptions adds the keys that are set directly on the sink, and the options of the file backends.
func (c connector) allOptions() []options.Option[settings] {
	all := append(knownOptions(), []options.Option[settings]{
		{Name: "table", Read: options.Text(func(s *settings) *string { return &s.table }, nil)},
		{Name: "mode", Shape: true, Read: options.Choice(func(s *settings) *string { return &s.mode }, modeAppend, modeReplace, modeUpsert)},
		{Name: "primary_key", Shape: true, Read: options.Texts(func(s *settings) *[]string { return &s.primaryKey }, nil)},
		{Name: "changes", Shape: true, Read: options.Truth(func(s *settings) *bool { return &s.changes })},
		{Name: "queue", Read: options.Truth(func(s *settings) *bool { return &s.queue })},
		{Name: "delete_missing", Read: options.Truth(func(*settings) *bool { return new(bool) })}, // see validate
		{Name: "replace_where", Shape: true, Read: options.As(setting.Text, readScope)},
		{Name: "create_table", Read: options.Truth(func(s *settings) *bool { return &s.create })},
		{Name: "partition_by", Read: options.As(setting.Texts, readPartitionBy)},
		{Name: "max_folders", Shape: true, Read: options.Whole(func(s *settings) *int { return &s.maxOpen }, 1, maxPartitions)},
		{Name: "max_file_bytes", Shape: true, Read: options.Size(func(s *settings) *int64 { return &s.maxFileBytes }, decode.Size(1<<20, 1<<40))},
	}...)

	for _, b := range c.files {
		if b.Expand == nil {
			continue
		}
		// The location is not known yet, but invalid options must not reach the journal.
		all = append(all, options.Option[settings]{Name: b.Name, Read: options.As(setting.Mapping, func(_ *settings, v any) error {
			given, ok := v.(map[string]any)
			if !ok {
				return errors.New("must be a mapping of options")
			}
			if _, err := b.Expand(b.Scheme+"://warehouse/table", given, 0); err != nil {
				return fmt.Errorf("is invalid: %w", err)
			}
			return nil
		})})
	}
	return all
}

func readScope(s *settings, v any) (err error) {
	s.replaceWhere, err = scope.Parse(fmt.Sprint(v))
	return err
}

func readPartitionBy(s *settings, v any) (err error) {
	var terms []string
	if text, ok := v.(string); ok {
		terms = strings.Split(text, ",")
	} else {
		terms, err = decode.Strings(v)
	}
	for i := 0; i < len(terms); i++ {
		term := terms[i]
		if cutTransform.MatchString(term) && i+1 < len(terms) {
			i++
			term += "," + terms[i]
		}
		s.partitionBy = append(s.partitionBy, term)
	}
	return err
}

// cutTransform matches what is left of bucket(16, id) when a list is split at commas.
var cutTransform = regexp.MustCompile(`^\s*(?i:bucket|truncate)\s*\([^,)]*$`)

// urlOptions identify the table, so they are part of Place.To.
var urlOptions = []string{"table", "warehouse", "catalog_name"}

func (c connector) expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	s, given, err := c.readSettings(to, given)
	if err != nil {
		return stage.Place{}, err
	}

	// A run may be resumed from another working directory.
	for _, name := range []string{"ca_file", "metadata_to", "location", "warehouse"} {
		file, ok := given[name].(string)
		isLocalPath := ok && !strings.Contains(file, ":/")
		isRESTWarehouse := name == "warehouse" && !s.sqlite() // a name that the catalog interprets
		if !isLocalPath || isRESTWarehouse {
			continue
		}
		given[name], err = filepath.Abs(file)
		if err != nil {
			return stage.Place{}, err
		}
	}

	query := url.Values{}
	for _, name := range urlOptions {
		if given[name] != nil {
			query.Set(name, fmt.Sprint(given[name]))
			delete(given, name)
		}
	}

	given["mode"] = s.mode
	at := stage.Place{To: "iceberg+" + s.catalogURL.String() + "?" + query.Encode(), URL: to}
	at.Reach, at.Shape = options.Split(c.allOptions(), given)
	return at, nil
}

func catalogURL(to string) (*url.URL, error) {
	if path, ok := strings.CutPrefix(to, "iceberg+sqlite://"); ok && strings.Contains(path, " ") && path[0] != '/' {
		to = "iceberg+sqlite://./" + path // a host name cannot contain spaces
	}

	u, err := url.Parse(strings.TrimPrefix(to, "iceberg+"))
	switch {
	case err != nil || u.Fragment != "" || !namesCatalog(u):
		return nil, errors.New("invalid catalog URL; use iceberg+https://host[:port][/path] or iceberg+sqlite:///path/catalog.db")
	case u.User != nil:
		return nil, errors.New("a catalog URL cannot hold credentials; set ICEBERG_TOKEN or ICEBERG_CREDENTIAL")
	}
	return u, nil
}

// namesCatalog reports whether a URL has a host or, for SQLite, at least a path.
func namesCatalog(u *url.URL) bool {
	isSQLiteFile := u.Scheme == "sqlite" && u.Path != ""
	return u.Host != "" || isSQLiteFile
}

func parseURL(to string) (stage.Server, error) {
	u, err := catalogURL(to)
	if err != nil {
		return stage.Server{}, err
	}
	_, address, _ := strings.Cut(to, "://")
	address, _, _ = strings.Cut(address, "?")
	return stage.Server{Address: address, Resources: []string{"iceberg+" + u.Scheme + "://" + u.Host}}, nil
}

// checkLocation rejects a directory that is a mistyped URL or holds credentials. Hadoop writes local
// paths as file:/path, and Azure's URLs have container@account in place of a user.
func checkLocation(text string) error {
	switch _, _, azure := location.Azure(text); {
	case strings.HasPrefix(text, "file:/"):
		return nil
	case location.IsURL(text) && location.HasCredentials(text) && !azure:
		return errors.New("cannot contain credentials; set them in options or the environment")
	}
	return location.Check(text)
}

// readSettings also returns the options merged with those in the URL, which no error quotes.
func (c connector) readSettings(to string, given map[string]any) (settings, map[string]any, error) {
	s := defaults()
	given = options.Join(given, nil) // a copy
	u, err := catalogURL(to)
	if err != nil {
		return s, nil, err
	}

	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return s, nil, errors.New("the catalog URL has an invalid query; percent-encode its values")
	}
	for name, values := range query {
		conflicts := given[name] != nil && given[name] != values[0]
		if !slices.Contains(urlOptions, name) || len(values) > 1 || conflicts {
			return s, nil, fmt.Errorf("a catalog URL takes only the parameters %s, each set once; put other options under `iceberg`", strings.Join(urlOptions, ", "))
		}
		given[name] = values[0]
	}

	s.catalogURL = url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(u.Path, "/")}
	if s.sqlite() {
		s.catalogURL.Host = ""
		s.catalogURL.Path, err = filepath.Abs(u.Host + u.Path)
	}

	err = errors.Join(err, options.Read(backendName, c.allOptions(), given, &s))
	if err != nil {
		return s, nil, err
	}
	return s, given, s.validate(given)
}

func (s settings) validate(given map[string]any) error {
	if name := s.identifier(); len(name) < 2 || slices.Contains(name, "") || strings.Contains(s.table, "/") {
		return advice.Errorf("an Iceberg table needs a name with a namespace; use %s", advice.Flags("--table NAMESPACE.TABLE"))
	}

	// A rule rejects each of its options that was given, if its condition holds.
	for _, rule := range []struct {
		options string
		invalid bool
		reason  any // a string or an advice.Text
	}{
		{"token credential oauth_url scope sigv4 region ca_file headers vended_credentials", s.sqlite(), "applies only to a REST catalog; remove it"},
		{"vended_credentials", s.vended && s.metadataTo == "", "covers only the table's own files; set iceberg.metadata_to to a directory for the commit records, which the job's own credentials can write"},
		{"sigv4", s.tableBucket() && s.metadataTo == "", "selects a table bucket, which takes only Iceberg's own files; set iceberg.metadata_to to a directory in an ordinary bucket"},
		{"replace_where", s.mode != modeReplace, advice.Textf("requires %s", advice.Value("mode", "replace"))},
		{"delete_missing", true, advice.Textf("is not supported for Iceberg; use %s, which leaves the same rows", advice.Value("mode", "replace"))},
		{"catalog_name", !s.sqlite(), "applies only to a SQLite catalog; use warehouse"},
		{"location properties", !s.create, advice.Textf("applies only to a new table; remove it, or set %s", advice.Key("create_table"))},
		{"credential sigv4", s.token != "", "cannot be combined with token; remove one of them"},
		{"credential", s.sigv4 != "", "cannot be combined with sigv4; remove one of them"},
		{"region", s.sigv4 == "", "requires sigv4; for the region of a bucket, set s3.region"},
		{"sigv4", s.sigv4 == "true" || s.sigv4 == "false", "is the name of a service, such as glue"},
	} {
		for name := range strings.FieldsSeq(rule.options) {
			if rule.invalid && given[name] != nil {
				return options.Errorf(backendName, name, "%s", rule.reason)
			}
		}
	}
	return s.checkBucketName()
}

// warehouseDir returns the directory of the catalog's namespaces, or "" if only the catalog knows it.
func (s settings) warehouseDir() string {
	switch {
	case s.sqlite():
		return strings.TrimRight(cmp.Or(s.warehouse, filepath.Dir(s.catalogURL.Path)), "/")
	case strings.Contains(s.warehouse, ":/"):
		return strings.TrimRight(s.warehouse, "/")
	}
	return ""
}

func (s settings) sqlite() bool         { return s.catalogURL.Scheme == "sqlite" }
func (s settings) identifier() []string { return strings.Split(s.table, ".") }
