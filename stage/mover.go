package stage

import "context"

// Mover is a Store that can move source files, as archive_to and failed_to do. Its methods create
// missing directories, and their changes are durable when they return.
type Mover interface {
	// Move gives a file another path in the same store. It replaces nothing: the error is fs.ErrExist
	// or ErrChanged. A move that fails or is killed may leave the file under both paths.
	Move(ctx context.Context, from Object, to string) error
	// Create writes a small file, which must not exist. If it is killed, it may leave a part.
	Create(ctx context.Context, path string, data []byte) error
	// Remove deletes a file. It returns ErrChanged if the store can tell that the path has another one by now.
	Remove(ctx context.Context, f Object) error
	// Copies reports whether Move copies exactly the version that it was given. Otherwise it renames
	// whatever the path has by then, which keeps its modification time and its open writers.
	Copies() bool
}
