package xlsx

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/net/html/charset"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/setting"
)

// Neither the decompressed parts that are read nor a sheet's text may exceed maxBytes, or spill.MaxExpanded.
const maxBytes = 1 << 30

// compoundMagic starts a Compound File, the container of .xls files and of encrypted workbooks.
const compoundMagic = "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"

// container is the zip archive of a workbook. It decompresses only the parts that are read.
type container struct {
	parts       map[string]*zip.File // by partKey
	limit, left int64                // in decompressed bytes
}

// partKey is equal for all spellings of a part's name.
func partKey(name string) string { return strings.ToLower(strings.ReplaceAll(name, `\`, "/")) }

// openContainer refuses other formats without decompressing anything.
func openContainer(data []byte) (*container, error) {
	if bytes.HasPrefix(data, []byte(compoundMagic)) {
		return nil, refuse("the workbook is encrypted or in the old .xls format", "save it as .xlsx without a password")
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, refuse("the file is not an XLSX workbook, or is incomplete", "copy it again or, if it is text, use %s", advice.Flags("--from-format csv"))
	}
	limit := min(maxBytes, spill.MaxExpanded(int64(len(data))))
	c := &container{parts: map[string]*zip.File{}, limit: limit, left: limit}
	for _, part := range archive.File {
		if part.Name == "content.xml" || part.Name == "xl/workbook.bin" {
			return nil, refuse("the workbook is in the .ods or .xlsb format", "save it as .xlsx")
		}
		c.parts[partKey(part.Name)] = part
	}
	return c, nil
}

// visitor is called at the start of an element.
type visitor func(*xml.Decoder, xml.StartElement) error

// elements calls visit for each element of a part, and verifies the part's checksum. visit may
// consume the element.
func (c *container) elements(ctx context.Context, name string, visit visitor) error {
	if part := c.parts[partKey(name)]; part != nil && part.UncompressedSize64 > uint64(c.left) {
		return tooLarge(c.limit)
	}
	return c.search(ctx, name, visit)
}

// search is like elements, but visit may return io.EOF to leave the rest unread and unverified.
func (c *container) search(ctx context.Context, name string, visit visitor) error {
	part := c.parts[partKey(name)]
	if part == nil || part.UncompressedSize64 == 0 {
		return fmt.Errorf("%q is missing", name)
	}
	content, err := part.Open()
	if err != nil {
		return fmt.Errorf("%q: %w", name, err)
	}
	defer content.Close()
	d := xml.NewDecoder(stall.From(ctx).Reader(&partReader{ctx, c, content}))
	d.CharsetReader = charset.NewReaderLabel
	for {
		token, err := d.Token()
		if e, ok := token.(xml.StartElement); ok {
			err = visit(d, e)
		}
		if err == io.EOF {
			return nil
		}
		if errors.Is(err, zip.ErrChecksum) {
			return fmt.Errorf("%q has a wrong checksum", name)
		}
		if err != nil {
			return err
		}
	}
}

// partReader charges what it reads to a container's limit.
type partReader struct {
	ctx       context.Context
	container *container
	content   io.Reader
}

func (r *partReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.content.Read(p)
	if int64(n) > r.container.left {
		return 0, tooLarge(r.container.limit)
	}
	r.container.left -= int64(n)
	return n, err
}

// children consumes the current element and calls visit for each child, which visit must consume.
func children(d *xml.Decoder, visit func(xml.StartElement) error) error {
	for {
		token, err := d.Token()
		switch t := token.(type) {
		case xml.StartElement:
			err = visit(t)
		case xml.EndElement:
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

func tooLarge(limit int64) error {
	return refuse(fmt.Sprintf("the workbook expands to more than %s, the limit for a file of its size", setting.Bytes(limit>>20<<20)),
		"save the sheet as CSV")
}
