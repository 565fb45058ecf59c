package stage

import "strings"

// A directory has a random ID, in the file IDNote. Its commit records name it by that ID, so they stay
// valid wherever it is mounted or uploaded.

// portableID starts the ID of every directory that was created after 0.7.0. The commit records of an
// older directory name it by its backend too, so it is another destination in another kind of store.
const portableID = "d1d1d1d1"

// PortableID turns a random string of 32 hexadecimal digits into the ID of a new directory.
func PortableID(random string) string { return portableID + random[len(portableID):] }

// DirectoryIdentity returns the Sink.Identity of the directory or single file at p, given the directory's ID.
func (p Place) DirectoryIdentity(backend, id string) string {
	if strings.HasPrefix(id, portableID) {
		backend = "dir"
	}
	return p.Identity(backend + ":" + id)
}
