package features

import "github.com/clinkctl/clinkctl/stage"

// NamespacesOf returns how a backend's tables are qualified. If it does not declare that, its name
// decides, as in the releases that had no such field.
func NamespacesOf(b stage.Backend) stage.Namespaces {
	switch {
	case b.Namespaces != "":
		return b.Namespaces
	case b.Name == "mysql":
		return stage.NamespaceIsDatabase
	case b.Name == "iceberg":
		return stage.NamespaceRequired
	}
	return stage.NamespaceOptional
}
