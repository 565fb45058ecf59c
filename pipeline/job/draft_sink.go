package job

import (
	"context"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// draftSink is a sink of a draft. Its methods are the conditions of the defaults.
type draftSink struct {
	*section
	job *draft

	url     string         // of a table or topic
	backend *stage.Backend // of a table or topic
	files   string         // the location of files, as it is written; "" for any other destination
	format  string         // of those files, once the draft is decoded
}

func (j *draft) newSink(s *section) *draftSink {
	url, fromEnv := j.d.urlOf(s.values["to"])
	sink := &draftSink{section: s, job: j, url: url, backend: j.d.recordBackend(url)}
	if sink.backend == nil && !fromEnv && j.d.hasBackend(url) {
		sink.files = location.Local(url)
	}
	return sink
}

// plainName returns the destination without the extension of an OpenPGP message, if the sink writes one.
func (s *draftSink) plainName() string {
	if !s.has("pgp") {
		return s.files
	}
	name, _ := pgp.CutExtension(s.files)
	return name
}

// extensionOf returns the extension that would tell a file's format, or "" if the location has none or
// ends in a slash.
func extensionOf(at string) string {
	name, _ := format.CutCompression(strings.TrimPrefix(at, storeOf(at)))
	if !likeFile.MatchString(name) {
		return ""
	}
	return format.Extension(name)
}

// isPerTable reports whether the destination or its table has {table}, or is a whole database.
func (s *draftSink) isPerTable() bool {
	table, _ := s.values["table"].(string)
	isDatabase := table == "" && s.lacksTable() && s.backend.TableSets != nil
	return isDatabase || slices.Contains(plan.VariablesOf(s.files+" "+table), plan.VarTable)
}

// isFile reports whether the destination is a single file.
func (s *draftSink) isFile() bool {
	return s.files != "" && (s.values["layout"] == layoutFile || s.d.fileKind(s.plainName()) != "")
}

// isNamedLikeFile reports whether the destination has an extension, but needs layout: file to be a file.
// A directory that exists stays one, because the job may have been writing to it.
func (s *draftSink) isNamedLikeFile() bool {
	return extensionOf(s.plainName()) != "" && !s.isFile() && !s.isDirectory()
}

// isDirectory reports whether the destination is an existing directory. Opening the sink reports any error.
func (s *draftSink) isDirectory() bool {
	if !scheme.MatchString(s.files) {
		return s.d.isDirectory(s.d.absolute(s.files))
	}

	i := s.d.env.storeIndex(s.files)
	if i < 0 || len(plan.VariablesOf(s.files)) > 0 {
		return false
	}
	backend := s.d.env.Backends[i]
	options, _ := s.values[backend.Name].(map[string]any)
	place, err := backend.Expand(s.files, options, 0)
	if err != nil {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), statTimeout)
	defer cancel()
	store, err := backend.Store(ctx, splitsink.Data(place))
	if err != nil {
		return false
	}
	if closer, ok := store.(io.Closer); ok {
		defer closer.Close() // it has only read
	}
	names, err := store.List(ctx, glob.Below(place.To))
	return err == nil && len(names) > 0
}

// checkExtension refuses a name that has made the destination a file, but does not tell its format.
func (s *draftSink) checkExtension() {
	_, isImplied := s.d.supplied(s.at("layout"))
	ext := extensionOf(s.plainName())
	isKnown := s.d.outputFormatOf(ext) != "" || slices.Contains(otherFormatExtensions, ext) // decoding refuses the latter
	if !isImplied || isKnown || s.has("format") || s.d.env.Loose {
		return
	}

	if needsLoader := s.d.sinkRecipe(ext + "://"); needsLoader != "" { // as for warehouse.duckdb
		s.problem("to", "%s", needsLoader)
		return
	}

	// Alone, .asc also stands for plain ASCII.
	isArmored := ext == "asc" && s.d.outputFormatOf(extensionOf(strings.TrimSuffix(s.files, path.Ext(s.files)))) != ""
	if isArmored || slices.Contains(encryptedExtensions, ext) {
		s.refuseEncryptedName("to", ext, advice.Textf("%s and %s", advice.Key(s.at("format")), s.confirmName()))
		return
	}
	s.problem("to", ".%s is not an output format; use the extension of one (%s), name one with %s, or add a trailing slash for a directory",
		ext, s.d.writers(), advice.Key(s.at("format")))
}

// isRefreshedFile reports whether each run writes the same single file, and can replace it.
func (s *draftSink) isRefreshedFile() bool {
	i := s.d.env.storeIndex(s.files)
	canReplace := i >= 0 && s.d.env.Backends[i].Keeps == "" && !s.has("manifest_to")
	return s.isFile() && canReplace && !s.has("mode") && !s.job.hasKeyOrPosition()
}

func (s *draftSink) writesTypedRowsAsJSON() bool {
	source := s.job.plan.Source.Format
	return s.format == "ndjson" && source != "csv" && source != "ndjson"
}

// hasTypedFiles reports whether a database's rows go to files with types, which may be a table's.
// CSV has none, and keeps the digits that the server prints.
func (s *draftSink) hasTypedFiles() bool {
	if s.backend != nil {
		return slices.Contains(s.backend.SinkKeys, "partition_by")
	}
	return s.format != "csv"
}

func (s *draftSink) canCreate() bool { return s.backend != nil && s.backend.NoCreate == "" }

func (s *draftSink) lacksTable() bool {
	return s.backend != nil && s.backend.Tables != nil && !tableInURL.MatchString(s.url)
}

// qualifiedTable matches SCHEMA.TABLE, where each part may be quoted.
var qualifiedTable = regexp.MustCompile("^([^.\"`]+|\"[^\"]+\"|`[^`]+`)\\.(.+)$")

// derivedTable returns the name that the source suggests for the destination's table, or nil.
func (s *draftSink) derivedTable() any {
	namespaces := features.NamespacesOf(*s.backend)
	if s.job.hasManyTables() {
		if namespaces == stage.NamespaceRequired {
			return "{schema}.{table}"
		}
		return nil // decoding assumes {table}
	}

	name, _ := valueAt(s.job.values, "source.table").(string)
	if !s.job.isDatabase {
		name = tableOfFile(s.job.sourcePath)
	}

	parts := qualifiedTable.FindStringSubmatch(name)
	switch {
	case name == "", parts == nil && namespaces == stage.NamespaceRequired:
		return nil
	case parts != nil && namespaces == stage.NamespaceIsDatabase: // a schema would name another database than the URL's
		return parts[2]
	}
	return name
}

// tableOfFile returns the table that is named after a single file, or "". A name with digits or
// variables is probably one of a series, whose files belong in one table.
func tableOfFile(at string) string {
	plain, _ := pgp.CutExtension(at)
	name, _ := format.CutCompression(path.Base(plain))
	name = strings.TrimSuffix(name, path.Ext(name))

	isOneFile := extensionOf(plain) != "" && !strings.ContainsAny(at, wildcards)
	if !isOneFile || strings.ContainsFunc(name, unicode.IsDigit) || len(plan.VariablesOf(name)) > 0 {
		return ""
	}
	return snake.Case(name)
}

// checkOwnTable refuses a default with which the job would write to the tables that it reads. It compares
// only the URLs.
func (s *draftSink) checkOwnTable() {
	_, isDerived := s.d.supplied(s.at("table"))
	isDerived = isDerived || s.job.hasManyTables() && !s.has("table")
	isSame := s.job.database.namesDatabase() && s.job.database == addressOf(s.d.env.connectorFor(s.url), s.url)
	if isDerived && isSame && !s.job.isMirror() && !s.d.env.Loose {
		s.problem("to", "is the source's own database, so the job would write to the table that it reads; name the two tables with %s and %s",
			advice.Key("source.table"), advice.Key(s.at("table")))
	}
}
