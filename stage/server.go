package stage

// Server is what a connector's parser finds in the URL of a database, broker or catalog. It holds
// no secret.
type Server struct {
	// Address is the URL's hosts and path, with the parameters that select a server or database. It is
	// stored in submissions and compared on workers, so its form must not change.
	Address string
	// HasSecret reports whether the URL itself contains a password.
	HasSecret bool
	// Resources lists every server and local file that the URL names, as SCHEME://HOST[:PORT],
	// SCHEME://?PARAMETER=VALUE or file:PATH.
	Resources []string
	// Warnings describes settings that are weaker than they look.
	Warnings []string
}
