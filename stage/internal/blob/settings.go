package blob

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage/options"
)

// Settings are the options that every Service has.
type Settings struct {
	Anonymous         bool
	PartSize          int64
	Parallel, Retries int
	Timeout, Holds    time.Duration
	CA, Proxy         string

	ContentType, ContentEncoding, CacheControl string
	Metadata                                   map[string]string

	outages *outages // nil if the job sets Retries
}

func commonOptions[S any](of func(*S) *Settings) []options.Option[S] {
	return []options.Option[S]{
		{Name: "anonymous", Help: "Send no credentials, for public data or an emulator",
			Read: options.Truth(func(s *S) *bool { return &of(s).Anonymous })},
		{Name: "part_size", Help: "Bytes per upload request, a multiple of 256KiB up to 1GiB",
			Read: options.Size(func(s *S) *int64 { return &of(s).PartSize }, parsePartSize)},
		{Name: "parallel", Help: "Number of parts to upload concurrently",
			Read: options.Whole(func(s *S) *int { return &of(s).Parallel }, 1, 64)},
		{Name: "retries", Help: "Maximum attempts per request, including the first; " + retry.OutageHelp,
			Read: options.Whole(func(s *S) *int { return &of(s).Retries }, 1, 100)},
		{Name: "timeout", Help: "Time limit per attempt, and for a stalled download",
			Read: options.Duration(func(s *S) *time.Duration { return &of(s).Timeout })},
		{Name: "ca", Resource: setting.File, Help: "PEM file of additional CA certificates",
			Read: options.Text(func(s *S) *string { return &of(s).CA }, nil)},
		{Name: "proxy", Resource: setting.URL, Help: "Proxy URL, such as http://host:port; use HTTPS_PROXY if it needs a password",
			Read: options.Text(func(s *S) *string { return &of(s).Proxy }, options.CheckURL)},
		{Name: "holds", Help: "How long the bucket's lifecycle rules keep unpublished files; set it if clinkctl may not read the rules",
			Read: options.Duration(func(s *S) *time.Duration { return &of(s).Holds })},
		{Name: "content_type", Help: "Content-Type of output files; default: chosen by file extension", Shape: true,
			Read: options.Text(func(s *S) *string { return &of(s).ContentType }, CheckHeader)},
		{Name: "content_encoding", Help: "Content-Encoding of output files", Shape: true,
			Read: options.Text(func(s *S) *string { return &of(s).ContentEncoding }, CheckHeader)},
		{Name: "cache_control", Help: "Cache-Control of output files", Shape: true,
			Read: options.Text(func(s *S) *string { return &of(s).CacheControl }, CheckHeader)},
		{Name: "metadata", Help: "User metadata for output files, such as [cost_center=42, team=data]", Shape: true,
			Read: options.Pairs(func(s *S) *map[string]string { return &of(s).Metadata }, "[cost_center=42, team=data]")},
	}
}

func parsePartSize(v any) (int64, error) {
	n, err := options.ParseSize(v, 1<<30)
	if err != nil || n%(256<<10) != 0 {
		return 0, fmt.Errorf("must be a multiple of 256KiB up to 1GiB, such as 16MiB, got %v", v)
	}
	return n, nil
}

// CheckHeader rejects text that cannot be sent as an HTTP header value.
func CheckHeader(v string) error {
	if strings.ContainsFunc(v, func(r rune) bool { return r < ' ' || r > '~' }) {
		return errors.New("must contain only printable ASCII characters")
	}
	return nil
}

var metadataName = regexp.MustCompile(`^[\w-]+$`)

func (s Settings) check(backend string) error {
	for name := range s.Metadata {
		if !metadataName.MatchString(name) || strings.HasPrefix(strings.ToLower(name), MetaPrefix) {
			return options.Errorf(backend, "metadata", "has the invalid name %q; use letters, digits and _, and avoid the reserved prefix %s", name, MetaPrefix)
		}
	}
	return nil
}

// ContentType returns the configured type, or else that of a file extension.
func ContentType(configured, ext string) string {
	if configured != "" {
		return configured
	}
	switch strings.TrimPrefix(ext, ".") {
	case "csv":
		return "text/csv; charset=utf-8"
	case "tsv":
		return "text/tab-separated-values; charset=utf-8"
	case "xlsx":
		return "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
	case "json":
		return "application/json"
	case "ndjson":
		return "application/x-ndjson"
	case "parquet":
		return "application/vnd.apache.parquet"
	}
	return "application/octet-stream"
}
