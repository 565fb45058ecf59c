package stage

import (
	"cmp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
)

// Server is what a connector's parser finds in the URL of a database, broker or catalog. It holds
// no secret.
type Server struct {
	// Address is the URL's hosts and path, with the parameters that select a server or database. It is
	// stored in submissions and compared on workers, so its form must not change.
	Address string
	// Route has the URL's parameters that only say how to get to the server, such as a bastion, as a
	// query string without secrets. Place.To omits them, so that they can change.
	Route string
	// HasSecret reports whether the URL itself contains a password.
	HasSecret bool
	// Resources lists every server and local file that the URL names, as SCHEME://HOST[:PORT],
	// SCHEME://?PARAMETER=VALUE or file:PATH.
	Resources []string
	// Warnings describes settings that are weaker than they look.
	Warnings []message.Message
}

// Connection returns the URL with which to connect to a table or topic: URL, or else To with its Route.
func (p Place) Connection() string {
	if p.URL != "" || p.Route == "" {
		return cmp.Or(p.URL, p.To)
	}
	return strings.Replace(p.To, "?", "?"+p.Route+"&", 1)
}
