//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/apache/iceberg-go/catalog"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// root stores the notes of a table set, in a directory beside those of its tables. It outlives them.
type root struct {
	*client
	noteStore
}

func (c connector) openRoot(ctx context.Context, at stage.Place, create bool) (*root, error) {
	client, err := c.connect(ctx, at, create)
	if err != nil {
		return nil, err
	}
	r := &root{client: client}
	r.dir, err = r.rootDir(ctx, create)
	if err == nil {
		r.notes, err = r.storage.directory(ctx, r.dir, create)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// rootDir returns the directory of the set's notes. It does not depend on the catalog's address, which
// can change while the tables stay.
func (r *root) rootDir(ctx context.Context, create bool) (_ string, err error) {
	base := strings.TrimRight(r.metadataTo, "/")
	if base == "" {
		base, err = r.namespaceDir(ctx, create)
		base += "/_clinkctl"
	}

	catalogName := r.warehouse
	if r.sqlite() {
		catalogName = r.catalogName
	}
	return fmt.Sprintf("%s/tables-%.8x", base, sha256.Sum256([]byte(catalogName+"\x00"+r.table))), err
}

// namespaceDir returns the directory in which new tables of the set are created by default.
func (r *root) namespaceDir(ctx context.Context, create bool) (string, error) {
	name := r.fixedNamespace()
	text := strings.Join(name, ".")
	if r.sqlite() || len(name) == 0 {
		return strings.TrimSuffix(r.warehouseDir()+"/"+text, "/"), nil
	}

	location, err := r.namespaceLocation(ctx, name)
	if errors.Is(err, catalog.ErrNoSuchNamespace) {
		if !create || !r.create {
			return "", missing{advice.Errorf("namespace %s does not exist; check its name, or use %s", text, advice.Flags("--create-table"))}
		}
		failed := r.createNamespaces(ctx, name)
		location, err = r.namespaceLocation(ctx, name)
		if err != nil {
			err = cmp.Or(failed, err)
		}
	}
	if err == nil && location == "" {
		err = stage.Refuse(advice.Errorf("namespace %s has no location to hold the commit records; set %s to a directory outside the tables",
			text, advice.ConnectorKey("iceberg", "metadata_to")))
	}
	return location, err
}

// Identity changes if the directory is recreated.
func (r *root) Identity() string {
	return fmt.Sprintf("%s:%.12x", backendName, sha256.Sum256([]byte(r.notes.Identity())))
}

func (r *root) Close() error { return r.close() }

func (r *root) Locations() []string { return []string{r.dir} }

var errNoRows = errors.New("the commit records of a table set hold no rows")

// Open makes the root a record sink, whose replaced runs have no files to delete.
func (*root) Open(context.Context, runstate.Artifact, *columnar.Schema) (stage.Writer, error) {
	return nil, errNoRows
}

func (*root) Publish(context.Context, runstate.Handle) error { return errNoRows }
func (*root) Abort(context.Context, runstate.Handle) error   { return errNoRows }

func (*root) Inspect(context.Context, runstate.Handle) (stage.Evidence, error) {
	return stage.Evidence{}, errNoRows
}

func (*root) Found(context.Context) ([]stage.Found, error) { return nil, nil }

func (*root) Visible(context.Context, runstate.Token, string) ([]string, error) { return nil, nil }

func (r *root) Sweep(ctx context.Context, run runstate.Token, _ []runstate.Handle) error {
	return r.notes.Sweep(ctx, run, nil)
}

func (r *root) Probe(ctx context.Context, run runstate.Token) error { return r.probe(ctx, run, r.dir) }

// Limits returns only the lifetime of the commit records, since nothing is staged here.
func (r *root) Limits(ctx context.Context) (stage.Limits, error) {
	l, err := r.limits(ctx, r.dir)
	return features.JoinLimits(stage.Limits{}, l), err
}
