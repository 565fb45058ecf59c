package s3

import (
	"context"
	"net/http"
	"regexp"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	endpoints "github.com/aws/smithy-go/endpoints"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/clinkctl/clinkctl/stage"
)

// regionFollower sends a client's requests to the region that the server has named for its bucket. It
// takes only the region's name from the reply, never a host. The SDK derives the signature from that
// name, and the host too unless the job has an endpoint.
type regionFollower struct {
	resolver s3.EndpointResolverV2
	region   atomic.Pointer[string]
	isFixed  bool // the job sets the option region
}

// followRegion installs a regionFollower, which starts with the region of the options.
func followRegion(o *s3.Options, isFixed bool) {
	f := &regionFollower{resolver: s3.NewDefaultEndpointResolverV2(), isFixed: isFixed}
	f.region.Store(new(o.Region))

	o.EndpointResolverV2 = f
	o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
		return stack.Finalize.Add(middleware.FinalizeMiddlewareFunc("clinkctl:region", f.send), middleware.Before)
	})
}

// regionKey is the context key for the region of one request.
type regionKey struct{}

// ResolveEndpoint implements s3.EndpointResolverV2.
func (f *regionFollower) ResolveEndpoint(ctx context.Context, params s3.EndpointParameters) (endpoints.Endpoint, error) {
	if region, ok := ctx.Value(regionKey{}).(string); ok {
		params.Region = &region
	}
	return f.resolver.ResolveEndpoint(ctx, params)
}

var regionName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9-]{0,62}$`)

// send sends a request, and repeats it once if the server names another region. That is safe for any
// request, because the server has rejected it unread. A wrong region that remains is a refusal.
func (f *regionFollower) send(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
	request := in.Request.(*smithyhttp.Request)
	sendTo := func(region string) (middleware.FinalizeOutput, middleware.Metadata, error) {
		return next.HandleFinalize(context.WithValue(ctx, regionKey{}, region), middleware.FinalizeInput{Request: request.Clone()})
	}

	region := *f.region.Load()
	out, metadata, err := sendTo(region)

	named := bucketRegion(err)
	canFollow := isWrongRegion(err, region) && !f.isFixed && named != region && regionName.MatchString(named)
	if canFollow && request.RewindStream() == nil {
		region = named
		f.region.Store(&named)
		out, metadata, err = sendTo(region)
	}

	if isWrongRegion(err, region) {
		err = stage.Refuse(err)
	}
	return out, metadata, err
}

// isWrongRegion reports whether a request has failed because the bucket is not in the given region. The
// reply to a HEAD request has no error code, so only its header can tell.
func isWrongRegion(err error, region string) bool {
	named := bucketRegion(err)
	return isElsewhere(err) || isUnexplained(err) && named != "" && named != region
}

// isElsewhere reports whether a reply says that the bucket is in another region.
func isElsewhere(err error) bool {
	return status(err) == http.StatusMovedPermanently ||
		isCode(err, "PermanentRedirect", "AuthorizationHeaderMalformed", "IllegalLocationConstraintException")
}
