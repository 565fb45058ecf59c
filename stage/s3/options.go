package s3

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

// Limits of S3: sizes in bytes. https://docs.aws.amazon.com/AmazonS3/latest/userguide/qfacts.html
const (
	minPart  = 5 << 20
	maxPart  = 5 << 30
	maxParts = 10_000
	mib      = 1 << 20
)

// Defaults.
const (
	defaultPart     = 8 << 20 // bytes
	defaultParallel = 4
	defaultRetries  = 5
	defaultTimeout  = 5 * time.Minute
	// growth is how many times larger than its source an artifact is assumed to get when the initial
	// part size is chosen.
	growth = 20
)

// settings are the options of a destination, read.
type settings struct {
	// How the store is reached, and how fast: nothing of this changes what is written.
	endpoint, region, profile string
	pathStyle                 string // auto, true, false
	checksum                  string // auto, none, md5, crc32c, crc64nvme, sha256
	partSize                  int64  // bytes
	parallel                  int    // parts on their way at once, of all writers of a sink
	retries                   int    // tries of a request
	limitsRetries             bool   // the job sets retries
	timeout                   time.Duration
	ca, proxy                 string
	holds                     time.Duration // 0: ask the store
	requester                 bool
	owner                     string // account id
	// What objects carry.
	class, acl, contentType, contentEncoding, cacheControl string
	sse, kmsKey, customerKey                               string
	tags, metadata                                         map[string]string
}

// knownOptions are all options there are.
func knownOptions() []options.Option[settings] {
	return []options.Option[settings]{
		{Name: "endpoint", Resource: setting.URL, Help: "URL of an S3-compatible server, such as https://host:port; default: AWS_ENDPOINT_URL", Read: options.Text(func(s *settings) *string { return &s.endpoint }, options.CheckURL)},
		{Name: "region", Help: "Region of the bucket; default: the one that the server names, after a first request to AWS_REGION, the profile's region or us-east-1", Read: options.Text(func(s *settings) *string { return &s.region }, nil)},
		{Name: "profile", Resource: setting.Profile, Help: "Profile in the AWS configuration files; default: AWS_PROFILE", Read: options.Text(func(s *settings) *string { return &s.profile }, nil)},
		{Name: "path_style", Help: "Put the bucket in the URL path instead of the host name; default: true with an endpoint", Read: options.As(setting.Truth, func(s *settings, v any) error {
			b, err := strconv.ParseBool(fmt.Sprint(v))
			if err != nil {
				return fmt.Errorf("must be true or false, got %v", v)
			}
			s.pathStyle = strconv.FormatBool(b)
			return nil
		})},
		{Name: "checksum", Help: "Checksum that the server verifies on upload; auto is crc64nvme on AWS and, with an endpoint, CRC32 if the server verifies it or else md5", Read: options.Choice(func(s *settings) *string { return &s.checksum }, "auto", "none", "md5", "crc32c", "crc64nvme", "sha256")},
		{Name: "part_size", Help: "Initial size of upload parts, 5MiB to 5GiB; parts grow after the first 5,000, and large checkpoints raise the default", Read: options.Size(func(s *settings) *int64 { return &s.partSize }, parsePartSize)},
		{Name: "parallel", Help: "Number of parts to upload concurrently", Read: options.Whole(func(s *settings) *int { return &s.parallel }, 1, 64)},
		{Name: "retries", Help: "Maximum attempts per request, including the first; " + retry.OutageHelp, Read: options.Whole(func(s *settings) *int { return &s.retries }, 1, 100)},
		{Name: "timeout", Help: "Time limit per request, including retries", Read: options.Duration(func(s *settings) *time.Duration { return &s.timeout })},
		{Name: "ca", Resource: setting.File, Help: "PEM file of CA certificates; default: AWS_CA_BUNDLE or the system's certificates", Read: options.Text(func(s *settings) *string { return &s.ca }, nil)},
		{Name: "proxy", Resource: setting.URL, Help: "Proxy URL, such as http://host:port; use HTTPS_PROXY if it needs a password", Read: options.Text(func(s *settings) *string { return &s.proxy }, options.CheckURL)},
		{Name: "holds", Help: "How long the server keeps incomplete multipart uploads, which limits how long an interrupted run can be resumed; default: read from the bucket's lifecycle rules", Read: options.Duration(func(s *settings) *time.Duration { return &s.holds })},
		{Name: "requester_pays", Help: "Accept the charges of a Requester Pays bucket", Read: options.Truth(func(s *settings) *bool { return &s.requester })},
		{Name: "bucket_owner", Help: "12-digit ID of the AWS account that must own the bucket", Read: options.Text(func(s *settings) *string { return &s.owner }, checkAccount)},
		{Name: "storage_class", Help: "Storage class of output files, such as STANDARD_IA", Shape: true, Read: options.Text(func(s *settings) *string { return &s.class }, nil)},
		{Name: "acl", Help: "Canned ACL, such as bucket-owner-full-control", Shape: true, Read: options.Text(func(s *settings) *string { return &s.acl }, nil)},
		{Name: "content_type", Help: "Content-Type of output files; default: chosen by file extension", Shape: true, Read: options.Text(func(s *settings) *string { return &s.contentType }, nil)},
		{Name: "content_encoding", Help: "Content-Encoding of output files", Shape: true, Read: options.Text(func(s *settings) *string { return &s.contentEncoding }, nil)},
		{Name: "cache_control", Help: "Cache-Control of output files", Shape: true, Read: options.Text(func(s *settings) *string { return &s.cacheControl }, nil)},
		{Name: "sse", Help: "Server-side encryption", Shape: true, Read: options.Choice(func(s *settings) *string { return &s.sse }, "AES256", "aws:kms", "aws:kms:dsse")},
		{Name: "kms_key", Help: "KMS key ID, ARN or alias; requires sse: aws:kms", Shape: true, Read: options.Text(func(s *settings) *string { return &s.kmsKey }, nil)},
		{Name: "customer_key", Resource: setting.Secret, Help: "SSE-C key (32 bytes, raw or base64), given as env:NAME or file:/path. Amazon blocks SSE-C on buckets created since April 2026, until their encryption settings allow it", Shape: true, Read: options.Text(func(s *settings) *string { return &s.customerKey }, options.CheckReference)},
		{Name: "tags", Help: "Up to 10 tags for output files, such as [CostCenter=42, Team=data]", Shape: true, Read: options.Pairs(func(s *settings) *map[string]string { return &s.tags }, "[CostCenter=42, Team=data]")},
		{Name: "metadata", Help: "User metadata for output files, such as [CostCenter=42, Team=data]", Shape: true, Read: options.Pairs(func(s *settings) *map[string]string { return &s.metadata }, "[CostCenter=42, Team=data]")},
	}
}

var account = regexp.MustCompile(`^[0-9]{12}$`)

func checkAccount(v string) error {
	if !account.MatchString(v) {
		return fmt.Errorf("must be a 12-digit AWS account ID, got %q", v)
	}
	return nil
}

// parsePartSize reads a size in MiB, GiB or plain bytes.
func parsePartSize(v any) (int64, error) {
	n, err := options.ParseSize(v, maxPart)
	switch {
	case err != nil && strings.HasSuffix(fmt.Sprint(v), "B") && !strings.HasSuffix(fmt.Sprint(v), "iB"):
		return 0, fmt.Errorf("must use MiB (1,048,576 bytes) or GiB, got %v; the S3 minimum is 5MiB, which is more than 5MB", v)
	case err != nil:
		return 0, fmt.Errorf("must be between 5MiB and 5GiB, got %v", v)
	case n < minPart:
		return 0, fmt.Errorf("must be at least 5MiB (5,242,880 bytes), the S3 minimum, got %v", v)
	}
	return n, nil
}

func defaults() settings {
	return settings{pathStyle: "auto", checksum: "auto", partSize: defaultPart, parallel: defaultParallel, retries: defaultRetries, timeout: defaultTimeout}
}

// read reads options, all that is wrong with them at once.
func read(given map[string]any) (settings, error) {
	s := defaults()
	s.limitsRetries = given["retries"] != nil
	err := options.Read(scheme, knownOptions(), given, &s)
	return s, errors.Join(err, s.check())
}

// check compares options with each other.
func (s settings) check() error {
	var errs []error
	if s.kmsKey != "" && !strings.HasPrefix(s.sse, "aws:kms") {
		errs = append(errs, options.Errorf(scheme, "kms_key", "requires sse: aws:kms"))
	}
	if s.customerKey != "" && s.sse != "" {
		errs = append(errs, options.Errorf(scheme, "customer_key", "cannot be combined with sse; set only one"))
	}
	for name := range s.metadata {
		if strings.HasPrefix(strings.ToLower(name), metaPrefix) || !isToken(name) {
			errs = append(errs, options.Errorf(scheme, "metadata", "has the invalid name %q; use letters, digits, - and _, and avoid the reserved prefix %s", name, metaPrefix))
		}
	}
	if len(s.tags) > 10 {
		errs = append(errs, options.Errorf(scheme, "tags", "has more than 10 entries, the S3 limit"))
	}
	return errors.Join(errs...)
}

// isToken tells whether a text can be in the name of a header.
func isToken(name string) bool {
	return name != "" && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// expand checks what a job says of a destination, and fills in what depends on the job: parts are as large as it takes for
// a checkpoint of so many bytes of source to fit into 10,000 of them.
func expand(to string, given map[string]any, checkpoint int64) (stage.Place, error) {
	at, err := parseAddress(to)
	_, optionsErr := read(given)
	if err := errors.Join(err, optionsErr); err != nil {
		return stage.Place{}, err
	}
	reach, shape := options.Split(knownOptions(), given)
	needed := (checkpoint/maxParts*growth/mib + 1) * mib
	if given["part_size"] == nil && needed > defaultPart {
		reach["part_size"] = fmt.Sprintf("%dMiB", min(needed, maxPart)/mib)
	}
	return stage.Place{To: at.String(), Reach: reach, Shape: shape}, nil
}

// settingsOf reads the options of a destination in a plan.
func settingsOf(at stage.Place) (settings, error) {
	return read(options.Join(at.Reach, at.Shape))
}
