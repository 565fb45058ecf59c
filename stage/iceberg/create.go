//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// createdProperty is "true" on a table that a job has created.
const createdProperty = "clinkctl.created"

// createdForProperty is "upsert" on a table that an upsert job has created.
const createdForProperty = "clinkctl.created-for"

// previousVersions is the number of old metadata files that a new table keeps. Each lists every snapshot.
const previousVersions = "10"

// createTable creates the table and its namespaces, or loads it if another process was faster.
func (c *client) createTable(ctx context.Context, columns []columnar.Column) (*table.Table, error) {
	m, err := c.planTable(columns)
	if err != nil {
		return nil, stage.Refuse(fmt.Errorf("cannot create table %s: %w", c.table, err))
	}

	// A namespace may exist already, or the role may not create one. That error therefore matters only if
	// the table cannot be created for lack of the namespace.
	name := c.identifier()
	namespaceErr := c.ensureNamespace(ctx, name[:len(name)-1])

	location := m.Location()
	isChosenHere := location != "" && c.location == ""
	if isChosenHere {
		location, err = c.unusedLocation(ctx, location, m)
		if err != nil {
			return nil, err
		}
	}
	created := c.createAt(ctx, m, location)

	// Some catalogs, such as Glue, choose no location. Try again below the namespace's.
	if errors.Is(created, rest.ErrBadRequest) && m.Location() == "" {
		if parent, _ := c.namespaceLocation(ctx, name[:len(name)-1]); parent != "" {
			location, _ = c.unusedLocation(ctx, parent+"/"+name[len(name)-1], m) // vended credentials cannot list it yet
			created = c.createAt(ctx, m, location)
		} else {
			created = advice.Errorf("%w; if the catalog needs a location, give the namespace one or set %s",
				created, advice.ConnectorKey("iceberg", "location"))
		}
	}

	// If another table has the default directory, try again with a unique one.
	if c.location == "" && overlaps(created) {
		if parent, _ := c.namespaceLocation(ctx, name[:len(name)-1]); parent != "" {
			created = c.createAt(ctx, m, withSuffix(parent+"/"+name[len(name)-1], m))
		}
	}
	if errors.Is(created, catalog.ErrNoSuchNamespace) && namespaceErr != nil {
		return nil, namespaceErr
	}

	t, err := c.load(ctx)
	if err != nil {
		return nil, cmp.Or(created, err)
	}
	if created == nil && !isChosenHere && !c.tableBucket() {
		c.warnIfShared(ctx, t)
	}
	return t, nil
}

// checkNoSimilarTable refuses a missing table if another one in its namespace differs from it only in case.
func (c *client) checkNoSimilarTable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(c.storage.attach(ctx), c.timeout)
	defer cancel()

	name := c.identifier()
	own := name[len(name)-1]
	for listed, err := range c.catalog.ListTables(ctx, name[:len(name)-1]) {
		if err != nil {
			return nil // the namespace may be new, or the role may not list it
		}
		if other := listed[len(listed)-1]; other != own && strings.EqualFold(other, own) {
			return alter.SimilarTable(c.table, strings.Join(listed, "."), false)
		}
	}
	return nil
}

func (c *client) createAt(ctx context.Context, m table.Metadata, location string) error {
	properties := iceberg.Properties{table.PropertyFormatVersion: strconv.Itoa(m.Version())}
	if !c.amazonTables() {
		properties[table.MetadataDeleteAfterCommitEnabledKey] = "true"
		properties[table.MetadataPreviousVersionsMaxKey] = previousVersions
	}
	properties[createdProperty] = "true"
	if c.mode == modeUpsert {
		properties[createdForProperty] = modeUpsert
	}
	maps.Copy(properties, c.properties)

	if c.sqlite() { // this process writes the first metadata file
		c.storage.tableDirs.Store(&[]string{strings.TrimRight(location, "/")})
	}
	return c.request(ctx, "create table "+c.table, func(ctx context.Context) error {
		_, err := c.catalog.CreateTable(ctx, c.identifier(), m.CurrentSchema(), catalog.WithLocation(location),
			catalog.WithPartitionSpec(new(m.PartitionSpec())), catalog.WithProperties(properties))
		return err
	})
}

// namespaceLocation returns the directory of a namespace, or "" if it has none.
func (c *client) namespaceLocation(ctx context.Context, name []string) (location string, err error) {
	err = c.request(ctx, "load namespace "+strings.Join(name, "."), func(ctx context.Context) error {
		properties, err := c.catalog.LoadNamespaceProperties(ctx, name)
		location = strings.TrimRight(cmp.Or(properties["location"], properties["locationUri"]), "/")
		return err
	})
	return location, err
}

// ensureNamespace is createNamespaces, once for all tables of a batch.
func (c *client) ensureNamespace(ctx context.Context, name []string) error {
	type namespace struct {
		catalog catalog.Catalog
		name    string
	}
	key := namespace{c.catalog, strings.Join(name, ".")}
	return batch.Once(ctx, key, func(ctx context.Context) error { return c.createNamespaces(ctx, name) })
}

// createNamespaces tries to create a namespace and its parents. It returns only the namespace's own error.
func (c *client) createNamespaces(ctx context.Context, name []string) (err error) {
	for n := 1; n <= len(name); n++ {
		err = c.request(ctx, "create namespace "+strings.Join(name[:n], "."), func(ctx context.Context) error {
			return c.catalog.CreateNamespace(ctx, name[:n], iceberg.Properties{})
		})
	}
	return err
}

// planTable returns the table that createTable would create, after checking that it can be written.
// Its location is empty if the catalog chooses it.
func (c *client) planTable(columns []columnar.Column) (table.Metadata, error) {
	stored := c.storedColumns(columns)
	if len(stored) == 0 {
		return nil, errors.New("the source is empty, so its columns are unknown; declare them")
	}

	b := schemaBuilder{nanos: c.properties[table.PropertyFormatVersion] == "3"}
	fields, err := b.fields(stored)
	if err != nil {
		return nil, err
	}
	schema := c.constrained(fields)
	spec, err := parseSpec(c.partitionBy, schema)
	if err != nil {
		return nil, err
	}

	location := c.location
	name := c.identifier()
	if location == "" && c.sqlite() {
		location = c.warehouseDir() + "/" + strings.Join(name[:len(name)-1], ".") + "/" + name[len(name)-1]
	}
	if strings.HasPrefix(location, "/") {
		location = "file://" + location
	}

	properties := iceberg.Properties{table.PropertyFormatVersion: "2"}
	maps.Copy(properties, c.properties)
	m, err := table.NewMetadata(schema, &spec, table.UnsortedSortOrder, location, properties)
	if err == nil && location != "" {
		_, err = c.notesDir(m)
	}
	if err == nil {
		err = c.checkColumns(m, columns)
	}
	if err == nil {
		err = c.checkScope(m)
	}
	return m, err
}

var (
	// transformCall captures a time transform (1), or bucket or truncate (2) and its size (3), then the
	// column (4) and the name after AS (5).
	transformCall = regexp.MustCompile(`^(?i:(year|month|day|date|hour)\s*\(|(bucket|truncate)\s*\(\s*([1-9]\d{0,8})\s*,)\s*(.*?)\s*\)(?:\s+(?i:as)\s+(.+))?$`)
	notAvroName   = regexp.MustCompile(`^\d|\W`)
)

// parseSpec reads partition_by: column names, and transforms such as day(created) and bucket(16, id).
func parseSpec(terms []string, schema *iceberg.Schema) (iceberg.PartitionSpec, error) {
	opts := []iceberg.PartitionOption{iceberg.WithSpecID(0)}
	for _, term := range terms {
		term = strings.TrimSpace(term)
		name := "identity" // of the transform
		target := ""       // the name of the partition field, if it is not the column's
		field, found := findField(schema.Fields(), term)
		if m := transformCall.FindStringSubmatch(term); m != nil && !found {
			name = strings.ToLower(m[1] + m[2])
			if name == "date" { // as in Spark
				name = "day"
			}
			field, found = findField(schema.Fields(), m[4])
			target = cmp.Or(m[5], field.Name+"_"+strings.TrimSuffix(name, "ate")) // Spark shortens c_truncate to c_trunc
			if m[3] != "" {
				name += "[" + m[3] + "]"
			}
		}
		if !found {
			return iceberg.PartitionSpec{}, advice.Errorf("%s has %q; use a column, its year, month, day or hour, as in day(created), bucket(16, id) or truncate(2, name). The columns are %s",
				advice.Key("partition_by"), term, strings.Join(fieldNames(schema.Fields()), ", "))
		}

		transform, err := iceberg.ParseTransform(name)
		if err != nil || !transform.CanTransform(field.Type) {
			return iceberg.PartitionSpec{}, advice.Errorf("%s has %s, which does not apply to type %s; declare another type, or use another column", advice.Key("partition_by"), term, field.Type)
		}

		// Manifests store the partition as an Avro record, whose field names are restricted.
		target = notAvroName.ReplaceAllStringFunc(cmp.Or(target, field.Name), escapeRune)
		opts = append(opts, iceberg.AddPartitionFieldBySourceID(field.ID, target, transform, schema, nil))
	}

	spec, err := iceberg.NewPartitionSpecOpts(opts...)
	if err != nil {
		return spec, advice.Errorf("%s: %w", advice.Key("partition_by"), err)
	}
	return spec, nil
}

// checkSpec fails if partition_by is set and disagrees with the table.
func (s settings) checkSpec(m table.Metadata) error {
	if len(s.partitionBy) == 0 {
		return nil
	}
	spec, err := parseSpec(s.partitionBy, m.CurrentSchema())
	if actual := describeSpec(m.PartitionSpec(), m.CurrentSchema()); err == nil && actual != describeSpec(spec, m.CurrentSchema()) {
		return advice.Errorf("%s differs from the partitioning of table %s (%s); remove it, or alter the table", advice.Key("partition_by"), s.table, cmp.Or(actual, "none"))
	}
	return err
}

// describeSpec returns a text such as "day(created), bucket(16, id)".
func describeSpec(spec iceberg.PartitionSpec, schema *iceberg.Schema) string {
	var terms []string
	for _, f := range spec.Fields() {
		name, _ := schema.FindColumnName(f.SourceID())
		if f.Transform.String() != "void" {
			transform, size, sized := strings.Cut(strings.TrimSuffix(f.Transform.String(), "]"), "[")
			if sized {
				name = size + ", " + name
			}
			terms = append(terms, transform+"("+name+")")
		}
	}
	return strings.Join(terms, ", ")
}
