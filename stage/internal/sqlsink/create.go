package sqlsink

import (
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// CheckNoSimilarTable refuses a missing table because of others whose names differ from its own only in case. The
// source of many tables may really have both, so a member may be created beside a table that clinkctl has loaded.
func (info Info) CheckNoSimilarTable(others []upsert.TableName, hasID func(upsert.TableName) (bool, error)) error {
	isMember := info.Role == SetMember
	for _, other := range others {
		if !isMember {
			return alter.SimilarTable(info.Name, other.Qualified, false)
		}

		isLoaded, err := hasID(other)
		if err != nil {
			return err
		}
		if !isLoaded {
			return alter.SimilarTable(info.Name, other.Qualified, true)
		}
	}
	return nil
}
