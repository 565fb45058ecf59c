package tablename

import "slices"

// SplitErrors finds in err the list that joins the errors of several tables, and returns its entries and the list.
// Some entries may belong to no table. Both results are nil if there is no such list.
func SplitErrors(err error) (entries []error, list error) {
	if !hasSeveralTables(err) {
		return nil, nil
	}

	if wrapper, ok := err.(interface{ Unwrap() error }); ok {
		return SplitErrors(wrapper.Unwrap())
	}
	children := err.(interface{ Unwrap() []error }).Unwrap()

	// A wrapper may add a sentinel or another failure to the list.
	ofTables := slices.DeleteFunc(slices.Clone(children), func(child error) bool { return Errors(child) == nil })
	if len(ofTables) == 1 {
		return SplitErrors(ofTables[0])
	}

	// Flatten the nested lists, unless that would drop the text around them.
	for _, child := range children {
		if nested, inner := SplitErrors(child); inner != nil && inner.Error() == child.Error() {
			entries = append(entries, nested...)
		} else {
			entries = append(entries, child)
		}
	}
	return entries, err
}

func hasSeveralTables(err error) bool {
	all := Errors(err)
	return slices.ContainsFunc(all, func(e *Error) bool { return e.Table != all[0].Table })
}
