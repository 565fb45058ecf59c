package s3

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/smithy-go"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// errNoBucket says that there is no bucket: what was looked for in it is unknown, not absent.
var errNoBucket = fmt.Errorf("%w; create it or correct its name", cause.MissingBucket)

// isCode tells whether a store has answered with one of some error codes.
func isCode(err error, codes ...string) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && slices.Contains(codes, api.ErrorCode())
}

// status is the HTTP status of an answer, 0 where there was none.
func status(err error) int {
	if answer, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		return answer.HTTPStatusCode()
	}
	return 0
}

// isAbsent tells whether an answer to a look at an object says that there is none. Of a bucket that is missing nothing is known.
func isAbsent(err error) bool {
	return isCode(err, "NoSuchKey", "NotFound") && status(err) == http.StatusNotFound
}

// isNoUpload tells whether a store says that it has no such upload: completed, aborted, or never begun.
// Ceph RGW answers NoSuchKey.
func isNoUpload(err error) bool { return isCode(err, "NoSuchUpload", "NoSuchKey") }

// isTaken tells whether a condition says that a key is taken.
func isTaken(err error) bool {
	return isCode(err, "PreconditionFailed") || status(err) == http.StatusPreconditionFailed
}

// isUnconditional tells whether a store says that it does not know a condition.
func isUnconditional(err error) bool {
	return isCode(err, "NotImplemented", "InvalidArgument", "UnsupportedHeader") || status(err) == http.StatusNotImplemented
}

// isUnsupported reports whether the server rejected the form of a request.
func isUnsupported(err error) bool { return isUnconditional(err) || isCode(err, "InvalidRequest") }

// isConflict reports whether a conditional write raced with another operation on its key.
func isConflict(err error) bool { return isCode(err, "ConditionalRequestConflict") }

// isRejected reports whether the server found fault with a request's headers or body.
func isRejected(err error) bool {
	return (status(err) == http.StatusBadRequest || status(err) == http.StatusNotImplemented) && !isExpired(err)
}

func isDenied(err error) bool { return isCode(err, "AccessDenied", "Forbidden") }

// isArchived reports whether an object must be restored before it can be read.
func isArchived(err error) bool { return isCode(err, "InvalidObjectState") }

// isUntrusted tells whether a server has not proved who it is.
func isUntrusted(err error) bool {
	_, ok := errors.AsType[*tls.CertificateVerificationError](err)
	return ok
}

// isLate tells whether there was no answer within a time limit.
func isLate(err error) bool {
	late, ok := errors.AsType[net.Error](err)
	return ok && late.Timeout()
}

// wrap says what was attempted, and what to do about answers that people meet. The SDK's errors hold no secret: they are
// the store's answer, made discreet, and its request's id.
func wrap(err error, text string, args ...any) error {
	if err == nil {
		return nil
	}
	what := fmt.Sprintf(text, args...)
	if isCode(err, "NoSuchBucket") {
		return fmt.Errorf("%s: %w: %w", what, errNoBucket, short(err))
	}
	err = withCause(err)
	if fix := advise(err); fix.String() != "" {
		return advice.Errorf("%s: %s: %w", what, fix, short(err))
	}
	return fmt.Errorf("%s: %w", what, short(err))
}

// withCause marks the failures of credentials and policies.
func withCause(err error) error {
	switch _, noCredentials := errors.AsType[*credentialsError](err); {
	case noCredentials, isExpired(err), isCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch"):
		return cause.Authentication.Mark(err)
	case isDenied(err):
		return cause.Privilege.Mark(err)
	}
	return err
}

var virtualHosted = advice.Option("s3", "path_style: false").Set()

// advise gives the problem and its fix for common failures, and "" for others.
func advise(err error) advice.Text {
	_, noCredentials := errors.AsType[*credentialsError](err)
	denied, _ := errors.AsType[*deniedError](err)
	switch {
	case isUntrusted(err):
		return advice.Plain("the server's certificate cannot be verified; for a private CA, set the ca option")
	case noCredentials:
		return advice.Plain("no usable credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, select a profile with AWS_PROFILE or the profile option, or attach an IAM role")
	case isCode(err, "SecondLevelDomainForbidden", "PathStyleDomainForbidden"):
		return advice.Textf("the server requires virtual-hosted addressing; %s", virtualHosted)
	case denied != nil:
		fix := "access denied; check the credentials, and that the IAM and bucket policies allow " + strings.Join(denied.actions, ", ")
		if denied.maybePathStyle {
			return advice.Textf("%s; if the server requires virtual-hosted addressing, %s", fix, virtualHosted)
		}
		return advice.Plain(fix)
	case isCode(err, expired...):
		return advice.Plain("the credentials have expired; renew them and retry")
	case isCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch"):
		return advice.Plain("the server rejected the credentials; check the access key ID and the secret access key")
	case isLate(err):
		return advice.Plain("the request timed out; check the endpoint or increase the timeout option")
	case isCode(err, "RequestTimeTooSkewed"):
		return advice.Plain("the local clock differs from the server's; synchronize the clocks")
	case isArchived(err):
		return advice.Plain("the object is archived; restore it first")
	case isElsewhere(err):
		if region := bucketRegion(err); region != "" {
			return advice.Textf("the bucket is in another region; set the region option to %q", region)
		}
		return advice.Plain("the bucket is in another region; set the region option or AWS_REGION")
	case isUnexplained(err) && bucketRegion(err) != "":
		return advice.Textf("the server gave no reason; check that the region is set to %q and whether the credentials have expired", bucketRegion(err))
	case isUnexplained(err):
		return advice.Plain("the server gave no reason; check the region and whether the credentials have expired")
	}
	return advice.Plain("")
}

// bucketRegion reads the bucket's region from a reply's headers, which even a HEAD reply has.
func bucketRegion(err error) string {
	if reply, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		return reply.Response.Header.Get("X-Amz-Bucket-Region")
	}
	return ""
}

// shortError is an answer of the store in a line: code, message and the request's id, for whoever runs the store.
type shortError struct {
	text string
	err  error
}

func (e *shortError) Error() string { return e.text }
func (e *shortError) Unwrap() error { return e.err }

func (e *shortError) Is(target error) bool { return target == blob.ErrArchived && isArchived(e.err) }

// short leaves out of an SDK's error what it says of itself.
func short(err error) error {
	_, process := errors.AsType[*processcreds.ProviderError](err)
	if _, exited := errors.AsType[*exec.ExitError](err); process && !exited {
		// The SDK's error quotes the output, which may hold the secret.
		return &shortError{"the credential process did not print valid JSON credentials; run it by hand to check", err}
	}
	api, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return err
	}
	text := api.ErrorCode()
	if m := api.ErrorMessage(); m != "" && m != text {
		text += ": " + m
	}
	if answer, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		text = fmt.Sprintf("%d %s", answer.HTTPStatusCode(), text)
		if id := answer.ServiceRequestID(); id != "" {
			text += " (request " + id + ")"
		}
	}
	return &shortError{text, err}
}
