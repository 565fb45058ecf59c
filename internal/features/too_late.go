package features

import (
	"fmt"

	"github.com/clinkctl/clinkctl/stage"
)

// ErrTooLate is a stage.ErrRejected for a replace that would undo a newer commit. No retry can succeed.
var ErrTooLate = fmt.Errorf("%w", stage.ErrRejected)
