package parquet

import (
	"errors"
	"slices"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/format"
)

var _ format.Portable = (*copied)(nil)

// createdByFirstRelease is the writer that gave a column index to chunks with NaN. Spark 3.5 misses
// those rows when it filters by that index.
const createdByFirstRelease = "clinkctl version 1"

// Portable implements format.Portable. The row groups must have the page version and encodings of the
// default output, and a codec other than Brotli, for which Spark 3.5 has no decoder.
func (c *copied) Portable() (bool, error) {
	meta := c.file.meta
	var first *pqformat.ColumnMetaData
	for _, group := range meta.RowGroups {
		if group.NumRows == 0 {
			continue
		}

		for i := range group.Columns {
			chunk := &group.Columns[i].MetaData
			hasWrongIndex := meta.CreatedBy == createdByFirstRelease && lacksBoundsForNaN(chunk)
			if hasWrongIndex || chunk.Codec == pqformat.Brotli || !hasDefaultEncodings(chunk) {
				return false, nil
			}
			if first == nil {
				first = chunk
			}
		}
	}

	// The footer does not prove the page version: Polars omits the page types, and pyarrow reports
	// version 2 as version 1. Both write one version throughout a file.
	if first == nil {
		return true, nil
	}
	return c.file.beginsWithPageV1(first)
}

// lacksBoundsForNaN reports whether a chunk of floats has values but no bounds.
func lacksBoundsForNaN(chunk *pqformat.ColumnMetaData) bool {
	return isFloat(chunk.Type) && chunk.Statistics.MinValue == nil && chunk.Statistics.NullCount < chunk.NumValues
}

// hasDefaultEncodings reports whether the footer lists only what the default output has for a chunk.
func hasDefaultEncodings(chunk *pqformat.ColumnMetaData) bool {
	for _, encoding := range chunk.Encoding {
		switch encoding {
		case pqformat.Plain, pqformat.RLEDictionary:
		case pqformat.PlainDictionary: //lint:ignore SA1019 DuckDB and parquet-java still write it
		case pqformat.RLE, pqformat.BitPacked: // of levels
		default:
			return false
		}
	}

	hasRLEValues := chunk.Type == pqformat.Boolean && !slices.Contains(chunk.Encoding, pqformat.Plain)
	isV2 := func(pages pqformat.PageEncodingStats) bool { return pages.PageType == pqformat.DataPageV2 }
	return !hasRLEValues && !slices.ContainsFunc(chunk.EncodingStats, isV2)
}

// beginsWithPageV1 reports whether a chunk's first data page has version 1. A damaged header gives false,
// so that decoding the rows reports it.
func (t *tableFile) beginsWithPageV1(chunk *pqformat.ColumnMetaData) (bool, error) {
	pages := chunkReader{file: t.r, at: chunk.DataPageOffset, end: chunkStart(chunk) + chunk.TotalCompressedSize}

	// Some writers give the offset of the dictionary as that of the data.
	header, err := pages.header()
	if err == nil && header.Type == pqformat.DictionaryPage {
		pages.skip(&header)
		header, err = pages.header()
	}
	if _, unreadable := errors.AsType[*readError](err); unreadable {
		return false, err
	}
	return err == nil && header.Type == pqformat.DataPage, nil
}

func isFloat(t pqformat.Type) bool { return t == pqformat.Float || t == pqformat.Double }
