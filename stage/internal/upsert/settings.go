package upsert

import (
	"cmp"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

// Settings are the options that all connectors share.
type Settings struct {
	Table, Mode   string
	PrimaryKey    []string
	CreateTable   bool
	DeleteMissing bool // delete the table's keys that the export lacks
	Queue         bool // a run writes after a newer one instead of being superseded by it
	BatchRows     int  // the connector sets the default

	// Only SQL tables have these.
	OnConstraint  string // the job's on_constraint, which the data path acts on
	OnCascade     string // see AllowsCascades
	VersionColumn string // an upsert leaves a row alone that has a higher value in this column
	ReplaceWhere  string // limits a replace to some rows, in the syntax of scope.Parse
	Changes       bool   // the rows are captured changes; see Mirror
	AtomicAppend  bool   // an append is one transaction, instead of one per batch

	NotNull []string // further columns that a new table declares NOT NULL; see NotNullOption

	// newKey is the job's primary_key in modes other than upsert. Unlike PrimaryKey, it is not part of the Shape.
	newKey []string
}

// CreatedKey returns the primary key that create_table gives a new table.
func (s Settings) CreatedKey() []string { return slices.Concat(s.PrimaryKey, s.newKey) }

// IsRequired reports whether a new table declares a column NOT NULL, even if it is not in the key.
func (s Settings) IsRequired(c columnar.Column) bool {
	return c.Required || slices.Contains(s.NotNull, c.Name)
}

// NotNullOption returns the option for Settings.NotNull. Only stage.TableSets sets it, never a job.
func NotNullOption[S any](name string, of func(*S) *Settings) options.Option[S] {
	return options.Option[S]{Name: name, Read: options.Texts(func(s *S) *[]string { return &of(s).NotNull }, nil)}
}

// Options returns the sink's job settings that a backend receives among its options. The first
// argument finds the Settings in the backend's configuration, and modes are the modes that the
// backend supports.
func Options[S any](of func(*S) *Settings, modes ...string) []options.Option[S] {
	return []options.Option[S]{
		{Name: "table", Read: options.Text(func(s *S) *string { return &of(s).Table }, nil)},
		{Name: "mode", Shape: true, Read: options.Choice(func(s *S) *string { return &of(s).Mode }, modes...)},
		{Name: "primary_key", Shape: true, Read: options.Texts(func(s *S) *[]string { return &of(s).PrimaryKey }, nil)},
		{Name: "delete_missing", Shape: true, Read: options.Truth(func(s *S) *bool { return &of(s).DeleteMissing })},
		{Name: "create_table", Read: options.Truth(func(s *S) *bool { return &of(s).CreateTable })},
		{Name: "queue", Read: options.Truth(func(s *S) *bool { return &of(s).Queue })},
	}
}

// SQLOptions returns the result of Options plus the options that only SQL tables have.
func SQLOptions[S any](of func(*S) *Settings, modes ...string) []options.Option[S] {
	return append(Options(of, modes...),
		options.Option[S]{Name: "version_column", Shape: true, Read: options.Text(func(s *S) *string { return &of(s).VersionColumn }, nil)},
		options.Option[S]{Name: "on_constraint", Shape: true, Read: options.Text(func(s *S) *string { return &of(s).OnConstraint }, nil)},
		options.Option[S]{Name: "on_cascade", Read: options.Text(func(s *S) *string { return &of(s).OnCascade }, nil)},
		options.Option[S]{Name: "changes", Shape: true, Read: options.Truth(func(s *S) *bool { return &of(s).Changes })},
		options.Option[S]{Name: "new_primary_key", Read: options.Texts(func(s *S) *[]string { return &of(s).newKey }, nil)},
		options.Option[S]{Name: "replace_where", Shape: true, Read: options.Text(func(s *S) *string { return &of(s).ReplaceWhere }, nil)})
}

// BatchOption returns batch_rows, which a backend lists among its own options.
func BatchOption[S any](of func(*S) *Settings) options.Option[S] {
	return options.Option[S]{Name: "batch_rows", Help: "maximum number of source rows in one batch of writes",
		Read: options.Whole(func(s *S) *int { return &of(s).BatchRows }, 1, maxBatchRows)}
}

// Capabilities describes what a destination can do in its configured mode. modes lists all the modes
// that the backend supports.
func Capabilities(at stage.Place, modes ...string) stage.Capabilities {
	c := stage.Capabilities{Ordered: true, Spools: true, Guarantee: stage.AtLeastOnce, Modes: modes}

	var s Settings
	// Expand has validated the shared options, so an error can only be about the backend's own.
	_ = options.Read("", SQLOptions(func(s *Settings) *Settings { return s }, modes...), at.Shape, &s)

	if s.Mode == "upsert" {
		c.Guarantee = stage.EffectivelyOnce
		c.PrimaryKey = s.PrimaryKey
		c.DeleteMissing = s.DeleteMissing
		c.VersionColumn = s.VersionColumn
	}
	if s.Mode == "replace" && slices.Contains(modes, s.Mode) {
		c.Guarantee = ""
		c.SingleUnit = true
		c.Replaces = true
		c.Scope = s.ReplaceWhere
	}
	return c
}

// SQLCapabilities adds to Capabilities what only a SQLTable can do: either mirror captured changes,
// or try rows against its constraints before the commit decision.
func SQLCapabilities(at stage.Place, modes ...string) stage.Capabilities {
	c := Capabilities(at, modes...)
	if at.Shape["changes"] == true {
		c.Guarantee = ""
		c.SingleUnit = true
		c.Mirrors = true
	}
	c.Sifts = !c.Mirrors
	return c
}

var tableParameter = regexp.MustCompile(`[?&]table=([^&@]*)$`)

// CutTable splits a destination into a connection URL and its last parameter, the table. The table
// is "" if the URL does not end with a valid table parameter.
func CutTable(to string) (connection, table string) {
	if m := tableParameter.FindStringSubmatch(to); m != nil {
		if table, err := url.QueryUnescape(m[1]); err == nil {
			return strings.TrimSuffix(to, m[0]), table
		}
	}
	return to, ""
}

// URLParser returns a backend's ParseURL, given the parser of its connection URLs.
func URLParser(parse func(url string) (stage.Server, error)) func(string) (stage.Server, error) {
	return func(to string) (stage.Server, error) {
		connection, _ := CutTable(to)
		return parse(connection)
	}
}

// Place completes a backend's Expand once the options have been read into s, and sets s.Table. to is
// the URL as given; redacted is its connection part with the main scheme and no secrets. all lists
// the backend's options, and given has the values that the job sets.
func Place[S any](to, redacted string, s *Settings, all []options.Option[S], given map[string]any) (stage.Place, error) {
	_, inURL := CutTable(to)
	s.Table = cmp.Or(s.Table, inURL)
	switch {
	case s.Table == "":
		return stage.Place{}, errors.New("the destination needs a table; set --table, or `table` in the sink (a table is named after a file only if the name has no digits, wildcards or variables)")
	case inURL != "" && inURL != s.Table:
		return stage.Place{}, errors.New("the URL and `table` name different tables; remove one")
	}

	separator := "?"
	if strings.Contains(redacted, "?") {
		separator = "&"
	}
	at := stage.Place{URL: to, To: redacted + separator + "table=" + url.QueryEscape(s.Table)}

	at.Reach, at.Shape = options.Split(all, given)
	at.Shape["mode"] = s.Mode
	delete(at.Reach, "table") // the table is part of at.To
	return at, nil
}
