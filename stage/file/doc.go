// Package file is the backend for the local file system. A destination is a directory:
//
//	[col=value/]sub0-<run>-000001.csv         published files, beside manifests and the user's own
//	.clinkctl/id                              128 random bits that identify the destination
//	.clinkctl/<run>/[col=value^]sub0-<run>-000001.a<attempt>    a staged file
//	.clinkctl/<run>/<staged name>.out-<random>                  the file that it replaces, briefly
//	.clinkctl/key-<digest>.json               notes, which only clinkctl reads
//	.clinkctl/tmp-<note>/<random>             a note that is being written
//	.clinkctl/probe-<run>/                    a probe's test files, briefly
//
// # Publishing
//
// A file is published by link, a sync of the destination, unlink and a sync of the staging
// directory. A reader thus sees all of it or nothing, a name that is taken is never replaced, and a
// durable name always leads to the data. Where links are unsupported, the backend uses renameat2
// without replacement, and only on file systems that journal a rename atomically.
//
// A checkpoint syncs the staging directory once, before it is journaled. Publication takes each
// step for up to 64 files before the next step, and then journals them together. After any failure
// in a batch, its files are published one at a time. So are numbered and rebuilt files. The
// destination's ID is checked once per batch, and both before and after a batch is inspected.
//
// # Atomic directories
//
// With layout: dir, which the code calls a set, everything is staged and published beside the
// target:
//
//	<parent>/.clinkctl/set-<name>/               the ID, notes and staged files, as above
//	<parent>/.clinkctl/set-<name>/whole-<run>/   published files, manifest and marker
//	<parent>/<name>/                             the same directory after one rename
//
// whole-<run> is created just before the decision, and never after it. If it is missing, either the
// directory has appeared or nothing is published. A check that races with the rename is repeated.
// The manifest identifies the directory as the run's. A foreign directory is exit 64 before reading
// and exit 4 later, and is never touched.
package file
