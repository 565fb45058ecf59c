package stage

import "context"

// Browser is a file sink that can list one directory without descending into the others.
type Browser interface {
	// Subdirectories returns the names that start with prefix among the directories in dir, in any
	// order and possibly including Hidden. dir is a clean path relative to the destination, or "" for
	// the destination itself. A dir that is absent or a file is empty.
	Subdirectories(ctx context.Context, dir, prefix string) ([]string, error)
}
