//go:build linux

package compat

// The release ran these jobs without defaults: 2, so with other defaults than they have now.

// The filter makes these jobs parse their rows, so source.keep_spelling changes their digest.
const (
	respelledJob  = "source: {path: in.csv}\nwhere: id > 0\nsinks: [{to: out/}]\ncheckpoint: {rows: 2}\n"
	respelledArgs = "run --from in.csv --where id>0 --to out/"
)

// dottedArgs wrote a directory whose name has an extension.
const dottedArgs = "run --from in.csv --to s3://" + bucket + "/out/{key}.tsv --key k"
